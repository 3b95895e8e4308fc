/** `pacioli gateway`: the HTTP API and the console, as a client of a cluster or over a data file. */
import { clientTlsOptions } from "../client-tls-options.ts";
import { clusterOptions } from "../cluster-options.ts";
import { defineCommand } from "../command.ts";
import { gatewayDefaults } from "../gateway/defaults.ts";
import { insecureOption } from "../insecure.ts";
import { listenAddress, metricsOption } from "../metrics-option.ts";
import { flag, integer, type OptionValues, text } from "../options.ts";
import { commonOptions } from "../server-options.ts";
import { fileOption, refuseWithFile } from "../with-file.ts";

const { token: _token, "token-file": _tokenFile, ...tlsOptions } = clientTlsOptions;
const { port } = gatewayDefaults;

const options = {
  ...clusterOptions(),
  file: fileOption,
  development: flag("Allow a --file in memory, as on tmpfs"),
  listen: {
    valueName: "ADDRESS",
    help: "Serve at PORT (on 127.0.0.1), HOST:PORT or [IPv6]:PORT",
    defaultText: String(port),
    required: false,
    initial: { host: "127.0.0.1", port },
    parse: listenAddress(port),
  },
  ...tlsOptions,
  "https-cert": text({ help: "Serve HTTPS with this certificate, in PEM", valueName: "FILE" }),
  "https-key": text({ help: "The private key of that certificate", valueName: "FILE" }),
  "behind-proxy": flag(
    "A proxy encrypts for callers. Plain HTTP beyond loopback needs this and --insecure",
  ),
  insecure: insecureOption(
    "Allow a proxy before a gateway without tokens, and tokens in the clear from a proxy on another machine",
  ),
  "sessions-max": integer({
    help: "Tokens that keep a session with the cluster",
    min: 1,
    max: 1024,
    initial: gatewayDefaults.sessionsMax,
  }),
  timeout: integer({
    help: "Seconds to wait for the cluster before answering 503",
    min: 1,
    max: 30,
    initial: gatewayDefaults.timeoutMs / 1000,
  }),
  metrics: metricsOption,
  "log-level": commonOptions["log-level"],
  log: commonOptions.log,
};

export type GatewayValues = OptionValues<typeof options>;

export const gatewayCommand = defineCommand({
  name: "gateway",
  summary: "Serve the HTTP API and the web console",
  description:
    "Serves the console at /, the API at /v1 and its description at /openapi.json. It stores nothing, " +
    "so several can run. With --file it serves that data file by itself, and creates it if needed.\n\n" +
    "With --tls-ca, every request needs a bearer token of the cluster's access file, and has that " +
    "token's rights. Without it, every caller has all rights, so the gateway listens on loopback only, " +
    "and refuses requests from a proxy.",
  options,
  positionals: [],
  examples: [
    "pacioli gateway --addresses=3001 --listen=8080",
    "pacioli gateway --file=shop.pacioli",
    "pacioli gateway --addresses=ledger-0:3001,ledger-1:3001,ledger-2:3001 --listen=0.0.0.0:8443 " +
      "--tls-ca=ca.pem --tls-cert=gateway.pem --tls-key=gateway.key --https-cert=web.pem --https-key=web.key",
  ],
  async run(values, _positionals, terminal, { given }) {
    refuseWithFile(given, ["sessions-max"]);
    const { runGateway } = await import("../gateway/run-gateway.ts");
    return runGateway(values, terminal);
  },
});
