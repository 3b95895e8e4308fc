/** Runs the commands of an operator's page as they are written, with local ports for its hosts and a folder for its files. */
import { strictEqual } from "node:assert";
import { execFile } from "node:child_process";
import { join } from "node:path";
import { promisify } from "node:util";
import { blocksFrom } from "../../docs/pages.ts";
import { freePorts } from "../ports.ts";
import { wordsOf } from "../shell-words.ts";
import { mainScript, ServerProcess, temporaryFolder } from "./server.ts";

export class ManualSteps {
  private readonly folder = temporaryFolder();

  private constructor(
    private readonly lines: readonly string[],
    /** That of the host `ledger-N` is at N. */
    readonly ports: readonly number[],
  ) {}

  static async of(page: string, heading: string): Promise<ManualSteps> {
    const lines = blocksFrom(page, heading).flatMap(({ text }) =>
      text.replaceAll("\\\n", "").split("\n"),
    );
    return new ManualSteps(lines, await freePorts(10));
  }

  path(name: string): string {
    return join(this.folder, name);
  }

  /** The first use of a command after the heading. */
  line(command: string): string {
    return this.lines.find((line) => line.startsWith(`pacioli ${command} `))!;
  }

  /** @returns What it has printed. Rejects unless it succeeds. */
  async run(line: string): Promise<string> {
    const args = [mainScript, ...this.words(line)];
    return (await promisify(execFile)(process.execPath, args, { cwd: this.folder })).stdout;
  }

  /** @param development - Small caches. */
  start(line: string, development: boolean): Promise<ServerProcess> {
    const [command, list, ...args] = this.words(line);
    strictEqual(command, "start");
    const addresses = list!.replace("--addresses=", "");
    return ServerProcess.start(this.path(args.pop()!), { addresses, args, development });
  }

  /** The replicas run on loopback, so they and their clients need no TLS options. */
  private words(line: string): string[] {
    const local = line.replace(/ledger-(\d):3001/g, (_, host) => `${this.ports[host]}`);
    return wordsOf(local.replace(/ --tls-\S+/g, "")).slice(1);
  }
}
