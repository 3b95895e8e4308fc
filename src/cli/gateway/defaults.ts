/** Apart from the gateway's code, because every command loads all options. */
export const gatewayDefaults = {
  port: 8080,
  /** Not 8080, which the application that is being developed is likely to want. */
  developmentPort: 3080,
  sessionsMax: 64,
  /** Longer than a view change. */
  timeoutMs: 5000,
};
