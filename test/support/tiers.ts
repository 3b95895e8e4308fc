/**
 * Which command runs a test file. Every file is in exactly one tier, and CI runs both:
 *
 *   quick   `npm test`            at most three minutes on two processors
 *   long    `npm run test:long`   real processes, whole simulations, and files that compute for seconds
 *
 * The longest prefix below that matches a file's path decides. A file that none matches is quick.
 * `npm run test:release` runs both tiers with whole sweeps (sweeps.ts).
 */
export type Tier = "quick" | "long";

/** @param names - Of test files, without the extension, separated by white space. */
function files(folder: string, names: string): string[] {
  return names.split(/\s+/).map((name) => `${folder}/${name}.test.ts`);
}

export const prefixes: Readonly<Record<Tier, readonly string[]>> = {
  long: [
    "test/access/",
    "test/backup/",
    "test/cli/",
    "test/console/",
    "test/exhaustive/",
    "test/export/",
    "test/feeds/",
    "test/file-systems/",
    "test/gateway/",
    "test/interop/",
    "test/io/tls/",
    "test/life/",
    "test/model/",
    "test/monitoring/",
    "test/package/",
    "test/process/",
    "test/releases/",
    "test/restore/",
    "test/simulator/",
    "test/soak/large/",
    ...files("src/tools/reconcile", "limits"),
    ...files("src/io/locks", "data-file-lock lock-renewal"),
    ...files("src/storage/runs", "row-cursor"),
    ...files("src/io/uring", "uring-io"),
    ...files("test/consensus", "cut-off file-time first-release health history levels log-alone"),
    ...files("test/consensus", "odd-file odd-format outage reads restored stop-opening"),
    ...files("test/books", "budgets fuzz history kernel model races"),
    ...files("test/bus", "message-bus-fuzz"),
    ...files("test/docs", "samples"),
    ...files("test/embedded", "memory opening"),
    ...files("test/feed", "history model"),
    ...files("test/io", "fallback uring"),
    ...files("test/ledger", "engine expiry-index kernels large-rows long-model model"),
    ...files("test/native", "sanitizers"),
    ...files("test/replica", "bit-flip block-repair final-checkpoint recorded-crash"),
    ...files("test/replica", "crash identical-checkpoints server-stop waiting-headers weakened"),
    ...files("test/storage", "checkpoint-fetch damage early-writes engine filter-budget"),
    ...files("test/storage", "packed-rows page-cache repair run-restarts run-schedule state-sync"),
  ],
  // A first look at the folders above.
  quick: [
    ...files("test/access", "gate"),
    ...files("test/cli", "repl"),
    ...files("test/export", "first-look"),
    ...files("test/feeds", "first-look"),
    ...files("test/gateway", "first-look"),
    ...files("test/interop", "official-client"),
    ...files("test/package", "entries"),
    ...files("test/restore", "first-look"),
    ...files("test/simulator", "clean-stops outages"),
  ],
};

/** @param path - From the repository's root, with forward slashes. */
export function tierOf(path: string): Tier {
  const match = (tier: Tier): number =>
    Math.max(0, ...prefixes[tier].map((prefix) => (path.startsWith(prefix) ? prefix.length : 0)));
  return match("long") > match("quick") ? "long" : "quick";
}
