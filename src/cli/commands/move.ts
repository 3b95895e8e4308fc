/** `pacioli move`: copies a running cluster into a new one, in passes. */
import { clientTlsOptions } from "../client-tls-options.ts";
import { clusterOptions } from "../cluster-options.ts";
import { defineCommand } from "../command.ts";
import { addresses, flag, text, u128 } from "../options.ts";
import { timeOf } from "../time-options.ts";

export const moveCommand = defineCommand({
  name: "move",
  summary: "Copy a running TigerBeetle cluster into a new cluster",
  description:
    "Copies the accounts, transfers and expiries that the new cluster lacks, with their flags, " +
    "timestamps and deadlines, and exits with 0 only if both sides are then equal. Repeat it " +
    "while the old cluster serves. Then stop the applications, and run it with --finish. " +
    "Nothing else may write to the new cluster before. TLS applies only to the new cluster.",
  options: {
    from: addresses({ help: "Addresses of the old cluster, which is not changed", required: true }),
    "from-cluster": u128({ help: "Id of the old cluster", defaultText: "that of --cluster" }),
    ...clusterOptions("Addresses of all replicas of the new cluster"),
    finish: flag("The last pass: afterwards the new cluster expires holds by itself"),
    check: flag(
      "Copy nothing; fail if there is no finished move, or the new cluster differs or lacks records",
    ),
    "compare-since": text({
      help: "Do not compare older transfers again; give the time that the last pass printed",
      valueName: "TIME",
    }),
    ...clientTlsOptions,
  },
  positionals: [],
  examples: ["pacioli move --cluster=271828 --from=3001,3002,3003 --addresses=4001,4002,4003"],
  async run(values, _positionals, terminal) {
    const since = values["compare-since"];
    const compareSince = since === undefined ? 0n : timeOf("compare-since", since, {});
    const { runMove } = await import("../import/run-move.ts");
    return runMove({ ...values, compareSince }, terminal);
  },
});
