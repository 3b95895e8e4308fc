/**
 * The alert rules as shipped, under `promtool`. Each case changes a healthy cluster and names all alerts that fire
 * then, so a rule fails this test both by staying silent and by firing for another rule's problem.
 */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, expect, test } from "vitest";
import { cleanUp, temporaryFolder } from "../support/processes/server.ts";
import { nightlyTest } from "../support/sweeps.ts";
import { deployPath, promtool, rules } from "./files.ts";

afterAll(cleanUp);

/** A series' value in each minute since the Unix epoch; null while it is absent. */
type Values = (minute: number) => number | null;
type Series = Record<string, Values>;

const gibibyte = 2 ** 30;
const minutes = 20;
const always =
  (value: number | null): Values =>
  () =>
    value;
const from =
  (start: number, before: number | null, after: number | null): Values =>
  (minute) =>
    minute < start ? before : after;

/** @param instance - A replica's index, or the backup. */
function on(instance: number | "backup", name: string, labels = "", cluster = "main"): string {
  const job = instance === "backup" ? "pacioli-backup" : "pacioli";
  return `${name}{job="${job}",cluster="${cluster}",instance="${cluster}-${instance}"${labels && `,${labels}`}}`;
}

const restorable = "pacioli_backup_restorable_timestamp_seconds";
const starved = on(1, "pacioli_ailment", 'cause="starved"');
const scrubAge = "pacioli_scrub_age_seconds";
const journal = "pacioli_journal_write_duration_seconds_bucket";

function healthy(cluster = "main", opsPerMinute = 100_000): Series {
  const series: Series = {};
  const add = (instance: number | "backup", name: string, values: Values, labels = ""): void => {
    series[on(instance, name, labels, cluster)] = values;
  };
  for (const replica of [0, 1, 2]) {
    const peer = `peer="${(replica + 1) % 3}"`;
    add(replica, "up", always(1));
    add(replica, "process_start_time_seconds", always(-86_400));
    add(replica, "pacioli_ready", always(1));
    add(replica, "pacioli_primary", always(Number(replica === 0)));
    // Replicas are scraped at different moments.
    add(replica, "pacioli_executed_op", (minute) => (minute + 1 - replica / 8) * opsPerMinute);
    add(replica, "pacioli_peer_file_refused", from(10, 1, 0), `${peer},cause="in_use"`);
    add(replica, "pacioli_peer_reachable", always(1), peer);
    add(replica, "pacioli_peer_clock_offset_seconds", always(0.02), peer);
    add(replica, "pacioli_view_changes_total", from(10, 1, 3));
    add(replica, "pacioli_requests_not_queued_total", always(4), 'outcome="evicted"');
    add(replica, "pacioli_requests_not_queued_total", (minute) => minute, 'outcome="forwarded"');
    add(replica, "pacioli_disk_size_bytes", always(100 * gibibyte));
    add(replica, "pacioli_disk_available_bytes", always(11 * gibibyte));
    add(replica, "pacioli_books", always(7999));
    add(replica, "pacioli_books_max", always(10_000));
    add(replica, "pacioli_charts_bytes", always(79));
    add(replica, "pacioli_charts_limit_bytes", always(100));
    add(replica, "pacioli_grid_used_bytes", always(79));
    add(replica, "pacioli_grid_limit_bytes", always(100));
    add(replica, journal, (minute) => 995 * minute, 'le="0.25"');
    add(replica, journal, (minute) => 1000 * minute, 'le="0.5"');
    add(replica, journal, (minute) => 1000 * minute, 'le="+Inf"');
    add(replica, "pacioli_blocks_damaged_total", always(2));
    add(replica, "pacioli_copy_unfinished", from(10, 1, 0));
    add(replica, "pacioli_backup_outdated", from(10, 1, 0));
    add(replica, "pacioli_blocks_unrepaired", always(0));
    add(replica, "pacioli_scrub_damage_total", always(0), 'zone="prepares"');
    add(replica, scrubAge, always(2 * 86_400));
  }
  add("backup", "up", always(1));
  add("backup", "process_start_time_seconds", always(-86_400));
  add("backup", restorable, (minute) => 60 * minute);
  add("backup", "pacioli_backup_healthy", always(1));
  add("backup", "pacioli_backup_failed_attempts", always(0));
  add("backup", "pacioli_backup_problems_total", always(0));
  add("backup", "pacioli_backup_gaps_total", always(1));
  return series;
}

/** These instances cannot be scraped from minute 2 on. */
function down(...instances: (number | "backup")[]): Series {
  const own = Object.entries(healthy()).filter(([name]) =>
    instances.some((instance) => name.includes(`instance="main-${instance}"`)),
  );
  return Object.fromEntries(
    own.map(([name, values]): [string, Values] => [
      name,
      (minute) => (minute < 2 ? values(minute) : name.startsWith("up{") ? 0 : null),
    ]),
  );
}

const without = (part: string): Series =>
  Object.fromEntries(
    Object.keys(healthy()).flatMap((name) => (name.includes(part) ? [[name, always(null)]] : [])),
  );

function certificate(instance: number | "backup", daysLeft: number, days: number): Series {
  const labels = 'file="tls-cert",kind="leaf"';
  return {
    [on(instance, "pacioli_certificate_expiry_timestamp_seconds", labels)]: always(
      daysLeft * 86_400,
    ),
    [on(instance, "pacioli_certificate_lifetime_seconds", labels)]: always(days * 86_400),
  };
}

const expiring = ["CertificateExpiring", "CertificateAboutToExpire"];
const forbidden = on(0, "pacioli_refusals_total", 'cause="forbidden"');

const gateway = '{job="pacioli-gateway"}';
const answers = (status: number, values: Values): Series => ({
  'pacioli_gateway_requests_total{status="201"}': (minute) => 100 * minute,
  [`pacioli_gateway_requests_total{status="${status}"}`]: values,
});

type Case = readonly [what: string, firing: readonly string[], changes: Series, minutes?: number];

const cases: readonly Case[] = [
  ["healthy, under load", [], {}],
  ["healthy, idle", [], healthy("main", 0)],
  ["beside a ledger with fewer ops", [], healthy("other", 10)],
  ["no primary", ["NoPrimary"], { [on(0, "pacioli_primary")]: from(18, 1, 0) }],
  ["an election that has just begun", [], { [on(0, "pacioli_primary")]: from(20, 1, 0) }],
  ["a primary without a quorum", ["NoPrimary"], { [on(0, "pacioli_ready")]: from(18, 1, 0) }],
  [
    "no primary, beside a ledger that has one",
    ["NoPrimary"],
    { ...healthy("other"), [on(0, "pacioli_primary")]: always(0) },
  ],
  ["all replicas down", ["NoPrimary", "ReplicaDown"], down(0, 1, 2)],
  [
    "one replica down",
    ["ReplicaDown"],
    { ...down(2), [on(1, "pacioli_peer_reachable", 'peer="2"')]: always(0) },
  ],
  ["no targets", ["NotScraped"], without("{")],
  ["not ready", ["ReplicaNotReady"], { [on(2, "pacioli_ready")]: from(9, 1, 0) }],
  ["a slow replica", ["ReplicaLagging"], { [on(2, "pacioli_executed_op")]: (m) => m * 80_000 }],
  [
    "a replica that lacks the last op of an idle cluster",
    ["ReplicaLagging"],
    { ...healthy("main", 0), [on(0, "pacioli_executed_op")]: from(10, 0, 1) },
  ],
  ["a cut link", ["PeerUnreachable"], { [on(1, "pacioli_peer_reachable", 'peer="2"')]: always(0) }],
  ["a starved replica", ["ReplicaSlow"], { [starved]: (m) => m % 2 }],
  ["a replica that was slow once", [], { [starved]: (m) => Number(m === 17) }],
  ["elections", ["FrequentViewChanges"], { [on(1, "pacioli_view_changes_total")]: (m) => m }],
  ...[0.6, -0.6].map(
    (offset): Case => [
      `a clock that is off by ${offset} s`,
      ["ClockDifference"],
      { [on(0, "pacioli_peer_clock_offset_seconds", 'peer="1"')]: always(offset) },
    ],
  ),
  [
    "evictions",
    ["ClientsEvicted"],
    { [on(0, "pacioli_requests_not_queued_total", 'outcome="evicted"')]: from(15, 4, 5) },
  ],
  [
    "9 % free",
    ["DiskAlmostFull"],
    { [on(1, "pacioli_disk_available_bytes")]: always(9 * gibibyte) },
  ],
  [
    "a small disk with 1 GiB free",
    ["DiskAlmostFull"],
    {
      [on(1, "pacioli_disk_size_bytes")]: always(4 * gibibyte),
      [on(1, "pacioli_disk_available_bytes")]: always(gibibyte),
    },
  ],
  [
    "a disk that loses 1 GiB an hour",
    ["DiskFillingUp"],
    { [on(1, "pacioli_disk_available_bytes")]: (m) => (30 - m / 60) * gibibyte },
    65,
  ],
  ["a certificate with 15 days left", [], certificate(1, 15, 365)],
  ["with 13 days left", ["CertificateExpiring"], certificate(1, 13, 365)],
  ["the backup's, with a day left", expiring, certificate("backup", 1, 365)],
  ["a certificate for a day, when its renewal is due", [], certificate(1, 0.33, 1)],
  ["when that is overdue", ["CertificateExpiring"], certificate(1, 0.2, 1)],
  ["when it has expired", expiring, certificate(1, 0, 1)],
  ["a failed reload", ["ReloadFailed"], { [on(1, "pacioli_reload_failed")]: from(18, 0, 1) }],
  ["a key that is a moment late", [], { [on(1, "pacioli_reload_failed")]: from(20, 0, 1) }],
  ["lasting refusals", ["CallersRefused"], { [forbidden]: (m) => m }],
  ["one refusal", [], { [forbidden]: from(18, 0, 1) }],
  ["many books", ["BooksNearLimit"], { [on(1, "pacioli_books")]: always(8000) }],
  ["large charts", ["BooksNearLimit"], { [on(1, "pacioli_charts_bytes")]: always(80) }],
  ["a large file", ["DataFileNearLimit"], { [on(1, "pacioli_grid_used_bytes")]: always(81) }],
  ["slow writes", ["SlowDisk"], { [on(1, journal, 'le="0.25"')]: (m) => 980 * m }],
  ["damage", ["BlocksDamaged"], { [on(1, "pacioli_blocks_damaged_total")]: from(5, 2, 3) }],
  [
    "damage found by a start",
    ["BlocksDamaged"],
    { [on(1, "process_start_time_seconds")]: always(0) },
  ],
  ["lasting damage", ["BlocksUnrepaired"], { [on(1, "pacioli_blocks_unrepaired")]: always(1) }],
  [
    "a damaged prepare",
    ["JournalDamaged"],
    { [on(1, "pacioli_scrub_damage_total", 'zone="prepares"')]: from(5, 0, 1) },
  ],
  ["a scrub pass that is four days old", ["ScrubOverdue"], { [on(1, scrubAge)]: always(345_600) }],
  [
    "the same in a file of 2 TiB",
    [],
    {
      [on(1, scrubAge)]: always(345_600),
      [on(1, "pacioli_grid_used_bytes")]: always(2 ** 41),
      [on(1, "pacioli_grid_limit_bytes")]: always(2 ** 44),
    },
  ],
  ["a new replica in its first pass", [], { [on(1, scrubAge)]: always(null) }],
  ["a backup that is stuck", ["BackupOld"], { [on("backup", restorable)]: always(120) }],
  ["a backup process that has died", ["BackupDown", "BackupOld"], down("backup")],
  [
    "a scheduled backup that replicas have forgotten since",
    [],
    { ...without("main-backup"), [on(0, restorable)]: (m) => (m < 11 ? 60 * m : null) },
  ],
  ["no backup at all", ["BackupMissing"], without("main-backup")],
  [
    "a backup with nothing restorable",
    ["BackupMissing"],
    { [on("backup", restorable)]: always(0) },
  ],
  [
    "a backup only of another ledger",
    ["BackupMissing"],
    { ...healthy("other"), ...without("main-backup") },
  ],
  [
    "an unhealthy backup",
    ["BackupUnhealthy"],
    { [on("backup", "pacioli_backup_healthy")]: always(0) },
  ],
  [
    "a backup that has exited at a later format level",
    ["BackupOutdated"],
    { [on(1, "pacioli_backup_outdated")]: (minute) => Number(minute === 18) },
  ],
  [
    "an old copy of a data file",
    ["FileRefused"],
    { [on(0, "pacioli_peer_file_refused", 'peer="1",cause="old_copy"')]: from(19, 0, 1) },
  ],
  [
    "bases that keep failing",
    ["BackupBaseFailing"],
    { [on("backup", "pacioli_backup_failed_attempts")]: always(3) },
  ],
  [
    "a damaged backup file",
    ["BackupDamaged"],
    { [on("backup", "pacioli_backup_problems_total")]: from(5, 0, 1) },
  ],
  [
    "a stuck feed",
    ["FeedBehind"],
    { 'pacioli_feed_lag_seconds{job="pacioli-feed"}': (m) => 60 * m },
  ],
  ["a feed that has ended", ["FeedDown"], { 'up{job="pacioli-feed"}': from(10, 1, 0) }],
  [
    "a feed that keeps restarting",
    ["FeedDown"],
    { 'process_start_time_seconds{job="pacioli-feed"}': (m) => 60 * m },
  ],
  ...[79, 80].map(
    (connected): Case => [
      `${connected} % of a full table's sessions connected`,
      connected < 80 ? [] : ["SessionsNearLimit"],
      {
        [on(1, "pacioli_sessions")]: always(100),
        [on(1, "pacioli_sessions_connected")]: always(connected),
        [on(1, "pacioli_sessions_max")]: always(100),
      },
    ],
  ),
  ["an unfinished move", ["CopyUnfinished"], { [on(1, "pacioli_copy_unfinished")]: always(1) }],
  ["a gateway that has ended", ["GatewayDown"], { [`up${gateway}`]: from(10, 1, 0) }],
  [
    "one that keeps restarting",
    ["GatewayDown"],
    { [`process_start_time_seconds${gateway}`]: (m) => 60 * m },
  ],
  ["many 503", ["GatewayFailing"], answers(503, (m) => 10 * m)],
  ["503 during an election", [], answers(503, from(16, 0, 100))],
  ["many refused entries", [], answers(422, (m) => 100 * m)],
  ["a first 500", ["GatewayInternalError"], answers(500, from(15, null, 1))],
  ["an old 500", [], answers(500, always(1))],
  [
    "a full gateway",
    ["GatewayNearlyFull"],
    { [`pacioli_gateway_load_ratio${gateway}`]: always(0.9) },
  ],
  ["a gap", ["BackupGap"], { [on("backup", "pacioli_backup_gaps_total")]: from(5, 1, 2) }],
  ["a gap at a start", ["BackupGap"], { [on("backup", "process_start_time_seconds")]: always(0) }],
];

function unitTest([name, firing, changes, length = minutes]: Case): object {
  const inputs = Object.entries({ ...healthy(), ...changes }).map(([series, values]) => ({
    series,
    values: Array.from({ length: length + 1 }, (_, minute) => {
      const wasPresent = minute > 0 && values(minute - 1) !== null;
      return values(minute) ?? (wasPresent ? "stale" : "_");
    }).join(" "),
  }));
  const check = {
    expr: 'group by (alertname) (ALERTS{alertstate="firing"})',
    eval_time: `${length}m`,
    exp_samples: firing.map((alert) => ({ labels: `{alertname="Pacioli${alert}"}`, value: 1 })),
  };
  return { name, interval: "1m", input_series: inputs, promql_expr_test: [check] };
}

test("every rule has a case in which it fires", () => {
  const fired = new Set(cases.flatMap(([, firing]) => firing.map((alert) => `Pacioli${alert}`)));
  expect([...fired].sort()).toEqual([...rules.keys()].sort());
});

test("promtool accepts the rules and the configuration", () => {
  const found = `${rules.size} rules found`;
  expect(promtool(["check", "rules", "--lint-fatal", deployPath("alerts.yml")])).toContain(found);
  expect(promtool(["check", "config", deployPath("prometheus.yml")])).toContain(found);
});

nightlyTest("each problem fires its alerts and no others", () => {
  const path = join(temporaryFolder(), "cases.yml");
  const file = { rule_files: [deployPath("alerts.yml")], tests: cases.map(unitTest) };
  writeFileSync(path, JSON.stringify(file)); // JSON is YAML.
  expect(promtool(["test", "rules", path])).toContain("SUCCESS");
});

test("restarts do not hide that no scrub pass has ended for three days", () => {
  const path = join(temporaryFolder(), "restarts.yml");
  // Replica 0 has never ended a pass. Replica 1 did until its restart after two days, and replica 2 until its own after one.
  const inputs = [0, 48, 24].flatMap((hours, replica) => [
    { series: on(replica, "pacioli_grid_used_bytes"), values: "79x100" },
    { series: on(replica, scrubAge), values: hours === 0 ? "_" : `60x${hours}` },
  ]);
  const firing = (hours: number, replicas: number[]) => ({
    expr: 'group by (instance) (ALERTS{alertname="PacioliScrubOverdue",alertstate="firing"})',
    eval_time: `${hours}h`,
    exp_samples: replicas.map((replica) => ({ labels: `{instance="main-${replica}"}`, value: 1 })),
  });
  const checks = [firing(71, []), firing(73, [0]), firing(99, [0, 2])];
  const tests = [{ interval: "1h", input_series: inputs, promql_expr_test: checks }];
  const file = { rule_files: [deployPath("alerts.yml")], evaluation_interval: "1h", tests };
  writeFileSync(path, JSON.stringify(file));
  expect(promtool(["test", "rules", path])).toContain("SUCCESS");
});
