// @module-tag nightly
/**
 * Follows "Upgrading from 0.6.0" of the changelog under load, on test hosts with names: three replicas, a following
 * backup, a gateway, a feed and an application. No call may fail, and none is repeated. One cluster has TLS and an access
 * file. The other has neither, and its operator forgets step 1. The hosts have no nginx, so step 6 is left out.
 */
import type { SpawnOptions } from "node:child_process";
import { createHash } from "node:crypto";
import { createReadStream, writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, expect, test } from "vitest";
import type { NewEntry, Posted } from "../../src/books/index.ts";
import { levelLatest } from "../../src/core/format-level.ts";
import { statusOf } from "../backup/backups.ts";
import { chart, line } from "../books/shop.ts";
import { allEvents, succeeds } from "../feeds/harness.ts";
import { Child } from "../feeds/services.ts";
import { releasedLevel, releasedMain } from "../releases/released.ts";
import { type Host, TestNetwork } from "../support/hosts.ts";
import { cleanUp, mainScript } from "../support/processes/server.ts";
import { needs } from "../support/systems.ts";
import { Load, type Post } from "./upgrade-load.ts";
import { entriesOf, Service, untilCurrent, untilReady, withRestored } from "./upgrade-services.ts";

afterAll(cleanUp);

const release = "965224d0";
const names = ["ledger-0", "ledger-1", "ledger-2"];
const at = `--addresses=${names}`;
const withTls = (name: string) => [
  at,
  "--tls-ca=tls/ca.pem",
  `--tls-cert=tls/${name}.pem`,
  `--tls-key=tls/${name}.key`,
];

/** What an operator adds to a program's command, and to its environment. */
interface Additions {
  readonly options?: readonly string[];
  readonly variables?: Readonly<Record<string, string>>;
}

async function digestOf(path: string): Promise<string> {
  const hash = createHash("sha256");
  for await (const chunk of createReadStream(path)) hash.update(chunk);
  return hash.digest("hex");
}

function runOn(host: Host, args: readonly string[], options: SpawnOptions = {}): Child {
  const [program, ...rest] = host.command([process.execPath, ...args]);
  return new Child(program!, rest, options);
}

/** Starts upgrade-application.mjs with the library of that command's package. */
function application(host: Host, main: string, hasTls: boolean) {
  const child = runOn(
    host,
    [
      join(import.meta.dirname, "upgrade-application.mjs"),
      main,
      `${names}`,
      hasTls ? "tls" : "plain",
    ],
    { stdio: ["ignore", "pipe", "pipe", "ipc"], serialization: "advanced" },
  );
  const answers = new Map<number, { result: unknown; error?: string }>();
  child.process.on("message", (answer: { id: number; result: unknown }) =>
    answers.set(answer.id, answer),
  );
  let calls = 0;
  async function call<Result>(method: string, ...args: unknown[]): Promise<Result> {
    const id = calls++;
    child.process.send({ id, method, args });
    await child.until(() => answers.has(id));
    const { result, error } = answers.get(id)!;
    if (error !== undefined) throw new Error(error);
    return result as Result;
  }
  const post: Post = (key, entry) => call("post", key, entry);
  const through = (gateway: string) => (key: string, entry: NewEntry) =>
    call<Posted>("put", gateway, key, entry);
  return { call, post, through };
}

test.each([
  ["with", true],
  ["without", false],
])(
  "a cluster of 0.6.0 %s TLS upgrades on test hosts while it serves, with a gateway, a feed and a backup",
  needs("testHosts"),
  async (_, hasTls) => {
    const as = (name: string) => (hasTls ? withTls(name) : [at]);
    const oldMain = releasedMain(release);
    const network = await TestNetwork.open();
    const hosts: Host[] = [];
    for (const [index, name] of [...names, "services", "vault", "office"].entries()) {
      const addresses = [`10.0.0.${index + 1}`, `fd00::${index + 1}`];
      network.setNames({ [name]: addresses });
      hosts.push(await network.host(name, addresses));
    }
    const [services, vault, office] = hosts.slice(3) as [Host, Host, Host];
    const command = (main: string, ...args: string[]) => succeeds(runOn(office, [main, ...args]));
    const additions = new Map<Host, Additions>();
    function start(host: Host, main: string, args: readonly string[]): Child {
      const { options = [], variables } = additions.get(host) ?? {};
      return runOn(host, [main, ...args, ...options], { env: { ...process.env, ...variables } });
    }
    const service = (host: Host, ...args: string[]) =>
      new Service(oldMain, (main) => start(host, main, args));

    if (hasTls) {
      await command(oldMain, "certificates", "--replica-count=3", `--hosts=${names}`, "tls");
      for (const name of ["app", "backup", "feed", "gateway"])
        await command(oldMain, "certificates", `--client=${name}`, "tls");
      const [digest] = /sha256:\w+/.exec(await command(oldMain, "token", "web.token"))!;
      const identities = [
        { name: "app", certificates: ["app"], tokens: [digest], admin: "all" },
        { name: "operator", certificates: ["client", "backup"], admin: "all" },
        { name: "feed", certificates: ["feed"], read: "all" },
      ];
      writeFileSync(join(network.folder, "access.json"), JSON.stringify({ identities }));
    }

    const replicas: Service[] = [];
    for (const index of names.keys()) {
      const file = ["--development", `${index}.pacioli`];
      await command(
        oldMain,
        "format",
        "--cluster=0",
        `--replica=${index}`,
        "--replica-count=3",
        ...file,
      );
      // These journals are tiny. With the option, a restarted replica keeps its ops however late the backup reconnects.
      const options = [...as(`replica-${index}`), "--backup-spool=64MiB"];
      if (hasTls) options.push("--access=access.json");
      replicas.push(service(hosts[index]!, "start", ...options, ...file));
    }
    // The steps replace the command late, so the old one asks.
    const status = (main = oldMain) => runOn(office, [main, "status", "--json", ...as("client")]);
    await untilReady(status, releasedLevel[release]);

    const old = application(office, oldMain, hasTls);
    const shared = { "wallets:*": { side: "credit", max: "1000000" } };
    await old.call("define", { ...chart, inherit: true, shared });
    const folder = join(network.folder, "backup");
    const backup = service(
      vault,
      "backup",
      ...as("backup"),
      "--follow",
      "--interval=200ms",
      folder,
    );
    const feedArgs = ["feed", ...as("feed"), "--to=stdout"];
    const feed = service(services, ...feedArgs, "--cursor-file=feed.cursor");
    // Without tokens, a gateway serves only its own machine.
    const gatewayAt = (port: number) => `${hasTls ? "services" : "127.0.0.1"}:${port}`;
    async function startGateway(main: string, port: number): Promise<Child> {
      const listen = hasTls
        ? [`--listen=[::]:${port}`, "--behind-proxy"]
        : [`--listen=${gatewayAt(port)}`];
      const args = ["gateway", ...as("gateway"), ...listen, "--timeout=30"];
      const gateway = start(hasTls ? services : office, main, args);
      await gateway.says("listening on");
      return gateway;
    }
    const oldGateway = await startGateway(oldMain, 8080);
    await backup.child.says("is complete");
    const load = new Load({ library: old.post, http: old.through(gatewayAt(8080)) });
    const routes = () => Object.values(load.callers);

    async function untilAllWork(): Promise<void> {
      await load.untilMore();
      await untilCurrent(backup, folder);
      await feed.child.says(`"${load.keys.at(-1)}"`);
    }
    /** A restore to `time` must have the keys of `keysMin`, and none beyond `keysMax`. */
    async function moment() {
      const keysMin = load.keys;
      await load.untilMore();
      const time = new Date().toISOString();
      await load.untilMore();
      return { time, keysMin, keysMax: load.keys };
    }

    // This deposit exceeds the limit only together with the entries that the wallet already has.
    const deposit = { lines: [line("bank", "wallets:library:savings", 1_000_000)] };
    async function expectLimitBinds(through: readonly Post[]): Promise<void> {
      for (const post of through)
        await expect(post("beyond-limit", deposit)).rejects.toThrow(
          /wallets:library\b(?!:).*maximum/,
        );
    }

    // Step 1: this gateway takes tokens over plain HTTP from another machine. Replicas with TLS need nothing.
    if (hasTls) additions.set(services, { variables: { PACIOLI_INSECURE: "1" } });

    // Steps 2 and 3: the backup is current, and the new one continues its folder.
    await untilAllWork();
    const expectRetries = load.retries();
    expect(await command(oldMain, "backup", "status", folder)).toMatch(/^latest .* ago$/m);
    await backup.restart();
    await untilAllWork();

    // Step 4: one replica at a time, and the primary last.
    async function untilBack(replica: Service): Promise<void> {
      await replica.child.says("listening on");
      await untilReady(status);
      await untilAllWork();
    }
    async function upgradeReplica(index: number): Promise<void> {
      await replicas[index]!.stop();
      await load.untilMore();
      replicas[index]!.startNew();
      await untilBack(replicas[index]!);
    }
    /** Only this replica stops. The operator then takes the variable and the option from its message. */
    async function forgetStep1(index: number, next: number): Promise<void> {
      const replica = replicas[index]!;
      await replica.stop();
      const file = join(network.folder, `${index}.pacioli`);
      const before = await digestOf(file);
      replica.startNew();
      const { child } = replica;
      const said = () => child.stdout + child.stderr;
      await child.until(() => child.hasEnded || said().includes("listening on"));
      expect(said()).not.toContain("listening on");
      expect(await child.ended, said()).toBe(1);
      expect(await digestOf(file)).toBe(before);
      await untilAllWork();
      expect(replicas.filter((each) => each.child.hasEnded)).toEqual([replica]);

      const message = child.stderr.trim().split("\n").at(-1)!;
      expect(message).toMatch(/ledger-\d.* is not a loopback address/);
      const [, name, value] = /\b(PACIOLI_\w+)=(\w+)/.exec(message)!;
      const [option] = /--insecure\b/.exec(message)!;
      for (const host of hosts.slice(0, 3)) additions.set(host, { variables: { [name!]: value! } });
      additions.set(hosts[next]!, { options: [option] });
      // 0.6.0 still starts the file, and ignores the variable.
      replica.startOld();
      await untilBack(replica);
    }
    const primary = await untilReady(status);
    const [first, second] = [...names.keys()].filter((index) => index !== primary) as [
      number,
      number,
    ];
    if (!hasTls) await forgetStep1(first, second);
    for (const index of [first, second]) await upgradeReplica(index);
    await untilReady(status, releasedLevel[release]);
    await expectLimitBinds(routes());
    const beforeRaise = await moment();
    await upgradeReplica(primary);
    await untilReady(status, levelLatest.number);
    await expectRetries(routes());
    await expectLimitBinds(routes());
    const afterRaise = await moment();
    await untilAllWork();

    // Step 5: the command, the feed, the application and the gateway. The new gateway starts before the old one stops,
    // so that no call needs a retry.
    await untilReady(() => status(mainScript), levelLatest.number);
    await feed.restart();
    await startGateway(mainScript, 8081);
    const upgraded = application(office, mainScript, hasTls);
    Object.assign(load.callers, {
      library: upgraded.post,
      http: upgraded.through(gatewayAt(8081)),
    });
    await untilAllWork();
    expect(await oldGateway.stop(), oldGateway.stderr).toBe(0);
    await untilAllWork();
    await expectRetries(routes());
    await expectLimitBinds(routes());

    // Every acknowledged entry is booked once, and no other.
    await load.stop();
    const entries = await upgraded.call<Awaited<ReturnType<typeof entriesOf>>>("entries");
    expect(entries.map(({ key }) => key).sort()).toEqual(load.keys.sort());
    // The last holds have yet to expire.
    let events = "";
    await feed.child.until(async () => {
      events = await command(mainScript, ...feedArgs, "--once");
      return (
        events.split('"type":"expiry"').length > entries.filter(({ entry }) => entry.hold).length
      );
    });
    await feed.child.says(events.trim().split("\n").at(-1)!);
    await untilCurrent(backup, folder);
    for (const each of [feed, backup, ...replicas]) await each.stop();

    // The feed has every event once, and in order.
    expect(feed.old.stdout + feed.child.stdout).toBe(events);
    const delivered = events
      .trim()
      .split("\n")
      .map((event) => JSON.parse(event));
    const booked = delivered.filter(({ data }) => data.type === "entry");
    expect(booked.map(({ data }) => data.key)).toEqual(entries.map(({ key }) => key));

    for (const index of names.keys())
      await command(mainScript, "inspect", "integrity", `${index}.pacioli`);
    expect(await statusOf(folder)).toMatchObject({ status: 0, gaps: 0, losses: [] });
    await command(mainScript, "backup", "verify", folder);
    await withRestored([`--from=${folder}`], mainScript, async (books, client) => {
      expect(await entriesOf(books)).toEqual(entries);
      await load.expectBalances(books, load.keys);
      expect((await allEvents(client)).map(({ id }) => id)).toEqual(delivered.map(({ id }) => id));
    });
    // The way back: 0.6.0 serves a moment before the raise.
    for (const [main, { time, keysMin, keysMax }] of [
      [oldMain, beforeRaise],
      [mainScript, afterRaise],
    ] as const) {
      await withRestored([`--from=${folder}`, `--until=${time}`], main, async (books) => {
        const kept = await entriesOf(books);
        const keys = kept.map(({ key }) => key);
        expect(kept).toEqual(entries.slice(0, kept.length));
        expect(keys).toEqual(expect.arrayContaining(keysMin));
        expect(keysMax).toEqual(expect.arrayContaining(keys));
        await load.expectBalances(books, keys);
        await expectLimitBinds([books.post]);
      });
    }
  },
);
