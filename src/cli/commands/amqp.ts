/** `pacioli amqp`: takes the place of `tigerbeetle amqp`, with the same options. */
import { parseAddresses, type SocketAddress } from "../../wire/addresses.ts";
import type { Credentials } from "../../wire/credentials.ts";
import { defineCommand } from "../command.ts";
import { CommandError } from "../command-error.ts";
import { readCredentials, readSmallText } from "../credential-files.ts";
import { banOf, jobOptions, secretFileSizeMax } from "../feed/job-options.ts";
import { flag, integer, type OptionValues, text, u128 } from "../options.ts";
import { userPath } from "../paths.ts";

const passwordVariable = "PACIOLI_AMQP_PASSWORD";
const count = { min: 1, max: 2 ** 32 - 1 };
/** Timers reach 2^31 milliseconds. */
const seconds = { min: 1, max: 2_000_000, initial: 30 };

const brokerTlsOptions = {
  "amqp-tls": flag(
    "Connect to the broker with TLS, and verify it; needed beyond loopback, and implied by the next three",
  ),
  "amqp-tls-ca": text({
    help: "The authority of the broker's certificate",
    valueName: "FILE",
    defaultText: "the public ones",
  }),
  "amqp-tls-cert": text({ help: "A certificate to show to the broker", valueName: "FILE" }),
  "amqp-tls-key": text({ help: "The private key of that certificate", valueName: "FILE" }),
};

export const amqpCommand = defineCommand({
  name: "amqp",
  summary: "Publish transfers to RabbitMQ, as TigerBeetle's job does",
  description:
    "Publishes every transfer and expiry at least once, and keeps its progress in the broker. It continues where " +
    "'tigerbeetle amqp' stopped. Any failure ends it with exit code 1, so run it under a supervisor.",
  options: {
    host: text({
      help: "The broker; the port is 5672, or 5671 with TLS, unless given",
      valueName: "ADDRESS",
      required: true,
    }),
    vhost: text({ help: "Its virtual host", valueName: "NAME", required: true }),
    user: text({ help: "The user at the broker", valueName: "NAME", required: true }),
    password: text({
      help: `Its password. The process list shows it briefly, so prefer --password-file or ${passwordVariable}`,
    }),
    "password-file": text({ help: "Read the password from this file", valueName: "FILE" }),
    ...brokerTlsOptions,
    "publish-exchange": text({ help: "An existing exchange", valueName: "NAME" }),
    "publish-routing-key": text({
      help: "The key of all messages; without an exchange, a queue",
      valueName: "KEY",
    }),
    "timestamp-last": u128({
      help: "Continue after this timestamp, in nanoseconds; 0 sends everything",
      defaultText: "the stored progress",
    }),
    "event-count-max": integer({ help: "Most events of a batch", ...count, initial: 2730 }),
    "idle-interval-ms": integer({
      help: "Pause when no event waits",
      min: 1,
      max: 2 ** 31 - 1,
      initial: 1000,
    }),
    "requests-per-second-limit": integer({
      help: "Most queries to the ledger",
      ...count,
      defaultText: "no limit",
    }),
    "amqp-timeout-seconds": integer({ help: "Longest wait for the broker", ...seconds }),
    "tigerbeetle-timeout-seconds": integer({ help: "Longest wait for the ledger", ...seconds }),
    verbose: flag("The same as --log-level=debug"),
    ...jobOptions,
  },
  positionals: [],
  examples: [
    "pacioli amqp --host=127.0.0.1 --vhost=/ --user=ledger --password-file=password --publish-exchange=books",
  ],
  async run(values, _positionals, terminal) {
    const { vhost, user, cluster, "timestamp-last": timestampLast } = values;
    const { "publish-exchange": exchange = "", "publish-routing-key": routingKey = "" } = values;
    if (exchange === "" && routingKey === "")
      throw new CommandError(
        "amqp needs --publish-exchange=NAME, --publish-routing-key=KEY, or both.",
      );
    for (const name of ["vhost", "publish-exchange", "publish-routing-key"] as const) {
      if (Buffer.byteLength(values[name] ?? "") > 255)
        throw new CommandError(`--${name} takes 255 bytes at most.`);
    }
    if (timestampLast !== undefined && timestampLast >= 2n ** 63n)
      throw new CommandError("--timestamp-last must be below 2^63; give nanoseconds since 1970.");
    const tls = tlsOf(values);
    const broker = brokerOf(values.host, tls !== undefined);
    const password = passwordOf(values.password, values["password-file"]);

    const { runJob } = await import("../feed/run-job.ts");
    const { changeSource } = await import("../../edges/feeds/amqp/changes.ts");
    const { amqpSink } = await import("../../edges/feeds/amqp/sink.ts");
    const level = values.verbose ? "debug" : values["log-level"];
    const ledgerMs = 1000 * values["tigerbeetle-timeout-seconds"];
    await runJob({ ...values, "log-level": level }, terminal, ledgerMs, (link, log) => ({
      source: changeSource(link, values["event-count-max"], values["requests-per-second-limit"]),
      sink: amqpSink(
        {
          broker,
          tls,
          ban: banOf(values),
          vhost,
          user,
          password,
          exchange,
          routingKey,
          cluster,
          timestampLast,
          timeoutSeconds: values["amqp-timeout-seconds"],
        },
        log,
      ),
      timeoutMs: 1000 * values["amqp-timeout-seconds"],
      idleMs: values["idle-interval-ms"],
      failuresMax: 1,
      once: false,
    }));
    return 0;
  },
});

function tlsOf(values: OptionValues<typeof brokerTlsOptions>): Credentials | undefined {
  const paths = [values["amqp-tls-ca"], values["amqp-tls-cert"], values["amqp-tls-key"]];
  if (!values["amqp-tls"] && paths.every((path) => path === undefined)) return undefined;
  const [ca, cert, key] = paths.map((path) => path && userPath(path));
  return readCredentials("--amqp-tls", { ca, cert, key });
}

export function brokerOf(given: string, hasTls: boolean): SocketAddress {
  const list = parseAddresses(given);
  // A URL may hold a password, so the message does not repeat the value.
  if (typeof list === "string" || list.length > 1)
    throw new CommandError("--host takes one address; write HOST, HOST:PORT or [IPv6]:PORT.");
  return /(^|:)\d+$/.test(given.trim())
    ? list[0]!
    : { host: list[0]!.host, port: hasTls ? 5671 : 5672 };
}

function passwordOf(given: string | undefined, file: string | undefined): string {
  if (given !== undefined && file !== undefined)
    throw new CommandError("give --password or --password-file, not both.");
  const password =
    file === undefined
      ? (given ?? process.env[passwordVariable])
      : readSmallText("--password-file", userPath(file), secretFileSizeMax).replace(/\n+$/, "");
  if (!password)
    throw new CommandError(
      `amqp needs a password; give --password-file=FILE or set ${passwordVariable}.`,
    );
  return password;
}
