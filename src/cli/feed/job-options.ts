/** The options that `feed` and `amqp` share. */
import type { ClearTextBan } from "../../edges/feeds/route.ts";
import { clientTlsOptions } from "../client-tls-options.ts";
import { clusterOptions } from "../cluster-options.ts";
import { insecureAdvice, insecureOption, isInsecure } from "../insecure.ts";
import { metricsOption } from "../metrics-option.ts";
import { choice, type OptionValues } from "../options.ts";
import { commonOptions } from "../server-options.ts";

export const jobOptions = {
  ...clusterOptions(),
  "read-from": choice(["primary", "followers"], {
    help: "Which replicas answer",
    initial: "primary",
  }),
  ...clientTlsOptions,
  insecure: insecureOption("Allow passwords and events to leave this machine without TLS"),
  metrics: metricsOption,
  "log-level": commonOptions["log-level"],
  log: commonOptions.log,
};

export type JobValues = OptionValues<typeof jobOptions>;

export function banOf(values: JobValues): ClearTextBan {
  return isInsecure(values) ? undefined : insecureAdvice;
}

/** Of a file with a password or secrets. Bytes. */
export const secretFileSizeMax = 4096;
