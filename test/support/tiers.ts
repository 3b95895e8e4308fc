/**
 * Which command runs a test file. Every file is in exactly one tier, and CI runs the first two:
 *
 *   quick     `npm test`               about three minutes on two processors
 *   long      `npm run test:long`      real processes, whole simulations, and files that compute for seconds
 *   nightly   `npm run test:nightly`   slow files, of features that have other tests in CI
 *
 * The longest prefix below that matches a file's path decides. A file that none matches is quick.
 * Nightly and release runs take the files of all tiers, and more of each file (sweeps.ts).
 */
export const tiers = ["quick", "long", "nightly"] as const;
export type Tier = (typeof tiers)[number];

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
    ...files("test/support", "stages"),
    ...files("src/native/sorted-runs", "probe-runs"),
    ...files("src/io/locks", "data-file-lock lock-renewal"),
    ...files("src/storage/runs", "entry-buffer row-cursor"),
    ...files("src/io/uring", "uring-io"),
    ...files("test/consensus", "cut-off file-time first-release health history levels log-alone"),
    ...files("test/consensus", "odd-file odd-format outage reads restored stop-opening"),
    ...files("test/consensus", "full-disks late-messages without-vote"),
    ...files("test/books", "budgets fuzz groups history kernel model padding post-many races"),
    ...files("test/books", "bundles shared-requests"),
    ...files("test/bus", "message-bus-fuzz"),
    ...files("test/docs", "samples"),
    ...files("test/embedded", "books-file memory opening test-clock"),
    ...files("test/feed", "history model"),
    ...files("test/io", "fallback portable uring"),
    ...files("test/ledger", "engine expiry-index kernels large-rows long-model model recordings"),
    ...files("test/replica", "bit-flip block-repair final-checkpoint recorded-crash"),
    ...files("test/replica", "crash identical-checkpoints server-stop waiting-headers"),
    ...files("test/storage", "checkpoint-fetch damage early-writes engine filter-budget"),
    ...files("test/storage", "packed-rows page-cache repair run-restarts run-schedule state-sync"),
    ...files("test/storage", "large-grid row-differences run-readers"),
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
    ...files("test/simulator", "clean-stops"),
  ],
  nightly: [
    "test/soak/large/",
    ...files("src/tools/reconcile", "limits"),
    ...files("test/cli", "books-reconcile-limits closing-a-month"),
    ...files("test/export", "import-limits parquet-limits"),
    ...files("test/feeds", "postgres-urls"),
    ...files("test/file-systems", "tight-growth"),
    ...files("test/gateway", "generated models"),
    ...files("test/native", "sanitizers"),
    ...files("test/process", "move payment-flows renewal"),
    ...files("test/releases", "book-upgrade books exports"),
    ...files("test/replica", "weakened"),
    ...files("test/restore", "resize-cluster undo-cluster undo-totals"),
    ...files("test/simulator", "clients/program digests"),
  ],
};

/** @param path - From the repository's root, with forward slashes. */
export function tierOf(path: string): Tier {
  const match = (tier: Tier): number =>
    Math.max(0, ...prefixes[tier].map((prefix) => (path.startsWith(prefix) ? prefix.length : 0)));
  return tiers.reduce((best, tier) => (match(tier) > match(best) ? tier : best));
}
