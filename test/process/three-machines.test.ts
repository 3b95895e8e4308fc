/** "On three machines" of docs/operating/clusters.md, with its commands as written, and then a host without a credential. */
import { mkdirSync, readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, expect, test } from "vitest";
import { projectRoot } from "../../src/service/project-root.ts";
import { pagesIn } from "../docs/pages.ts";
import { type Host, TestNetwork } from "../support/hosts.ts";
import { until } from "../support/processes/cluster.ts";
import { cleanUp, mainScript, temporaryFolder } from "../support/processes/server.ts";
import { needs } from "../support/systems.ts";
import {
  openPorts,
  pairIn,
  servedCommands,
  servedRequests,
  succeeds,
  wrongCredentials,
} from "./stranger.ts";

afterAll(cleanUp);

const page = pagesIn("docs/operating/clusters.md")[0]!;
const lines = page.blocks.flatMap(({ text }) => text.replaceAll("\\\n", "").trim().split("\n"));
const commands = lines.slice(
  lines.findIndex((line) => line.includes("pacioli certificates")),
  lines.findIndex((line) => line.includes("pacioli switchover")),
);

test(
  "three machines serve the wallets, and give a fourth nothing",
  needs("testHosts"),
  async () => {
    expect(commands).toHaveLength(6);
    const [certificates, copy, format, start, status, topUp] = commands;

    const network = await TestNetwork.open();
    // Within the project, `pacioli/client` is the project itself. And the temporary folder may be in memory.
    const homes = temporaryFolder(join(projectRoot, "build"));
    const home = ({ name }: Host): string => join(homes, name);
    async function machine(name: string, address: string, etcHosts = ""): Promise<Host> {
      network.setNames({ [name]: address });
      const host = await network.host(name, address, { etcHosts });
      mkdirSync(home(host));
      return host;
    }
    const replicas = [
      await machine("ledger-0", "10.0.0.1"),
      await machine("ledger-1", "10.0.0.2", "127.0.1.1 ledger-1"),
      await machine("ledger-2", "10.0.0.3"),
    ];
    const own = await machine("own", "10.0.0.8");
    const stranger = await machine("stranger", "10.0.0.9");

    /** The hosts share their files, so `scp` copies into a home folder. */
    function type(host: Host, line: string) {
      const script = `cd '${home(host)}'
      scp() { to=\${!#}; cp "\${@:1:$#-1}" "../\${to%:}"; }
      ${line.replace(/^npx pacioli/, `node '${mainScript}'`).replace(/^node/, `exec '${process.execPath}'`)}`;
      return host.start("env", "--unset=PACIOLI_INSECURE", "bash", "-ec", script);
    }

    await succeeds(type(own, certificates!));
    await succeeds(type(own, copy!));
    const debianList = /`(--addresses=\S*0\.0\.0\.0\S*)`/.exec(page.prose)![1]!;
    await Promise.all(
      replicas.map(async (host, index) => {
        const files = ["ca.pem", `replica-${index}.key`, `replica-${index}.pem`];
        expect(readdirSync(home(host)).sort()).toEqual(files);
        const here = (line: string): string =>
          line.replace(/(?<=replica[=-])0|0(?=\.pacioli)/g, `${index}`);
        await succeeds(type(host, here(format!)));
        const line = index === 1 ? start!.replace(/--addresses=\S+/, debianList) : start!;
        await type(host, here(line)).untilLog(/listening on/);
      }),
    );
    let table = "";
    async function isReady(): Promise<boolean> {
      const asking = type(own, status!);
      await asking.ended;
      table = asking.log;
      return table.match(/ ready\b/g)?.length === 3;
    }
    await until(isReady, () => table);

    const programs = pagesIn("docs/books.md")[0]!.blocks.map(({ text }) => text);
    for (const [name, mark] of [
      ["wallets.mjs", "// wallets.mjs"],
      ["on-server.mjs", "process.argv"],
    ] as const)
      writeFileSync(join(home(own), name), programs.find((text) => text.includes(mark))!);
    expect(await succeeds(type(own, topUp!))).toBe("10.00 USD\n");

    const ports = openPorts(replicas);
    expect(ports).toEqual(["10.0.0.1:3001", "10.0.0.2:3001", "10.0.0.3:3001"]);
    const names = replicas.map(({ name }) => `${name}:3001`);
    const targets = { ledgers: names, all: names };
    const ca = join(home(own), "tls", "ca.pem");
    const wrong = await wrongCredentials(stranger, ca, join(home(stranger), "tls"));
    const served = await Promise.all([
      servedRequests(stranger, targets, wrong, "guess"),
      ...wrong.map((each, at) =>
        servedCommands(stranger, names, each, join(home(stranger), `${at}`)),
      ),
    ]);
    expect(served.flat()).toEqual([]);
    const lookUp = `${status!.replace("status", "repl")} --json --command='lookup_accounts id=99;'`;
    expect(await succeeds(type(own, lookUp))).not.toContain("99");

    const right = { ca, ...pairIn(join(home(own), "tls"), "client") };
    expect(
      await Promise.all([
        servedCommands(stranger, names, right, join(home(stranger), "backup")),
        servedRequests(stranger, targets, [right], "guess"),
      ]),
    ).toEqual([["repl", "status", "backup"], ["client"]]);
    expect(await succeeds(type(own, lookUp))).toContain("99");
  },
);
