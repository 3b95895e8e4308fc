/**
 * What each shape of entry (shapes/till.ts) costs on three replicas, in 100 lists of 50 at once. A shape warms up with as
 * many entries as it then measures, and every result is checked. The table has the medians of the rounds, in CPU time per
 * entry. That of the primary's main thread limits the rate on machines of their own. Needs Linux.
 *
 * Usage: node scripts/bench.mjs shapes [--rounds=3] [--entries=20000] [--shapes=PATTERN] [--against=BUILD]
 *
 * --against  As for `mix`. A build without shared limits needs --shapes='^(?!shared)'.
 */
import { ok } from "node:assert";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { formatTable } from "../src/formats/terminal/output.ts";
import { median } from "./cluster/load.ts";
import { textOf } from "./mix/figures.ts";
import { runRounds } from "./mix/turns.ts";
import type { Figures, RoundOptions } from "./shapes/round.ts";
import { listEntries, shapes } from "./shapes/till.ts";

const { values } = parseArgs({
  options: {
    rounds: { type: "string", default: "3" },
    entries: { type: "string", default: "20000" },
    shapes: { type: "string", default: "." },
    against: { type: "string" },
  },
});

const [rounds, entries] = [Number(values.rounds), Number(values.entries)];
const names = Object.keys(shapes).filter((name) => new RegExp(values.shapes).test(name));
ok(rounds > 0, "--rounds must be a number above 0");
ok(entries > 0 && entries % listEntries === 0, `--entries must be a multiple of ${listEntries}`);
ok(names.length > 0, `--shapes matches none of ${Object.keys(shapes).join(", ")}`);

const script = join(import.meta.dirname, "shapes", "round.js");
const options: Omit<RoundOptions, "folder"> = { names, entries };
const builds = await runRounds<Figures>(script, options, rounds, values.against);
const rows = names.flatMap((name) =>
  builds.map((figures, build) => {
    const of = (column: Exclude<keyof Figures, "name">, shape = name): number =>
      median(figures.filter((each) => each.name === shape).map((each) => each[column]));
    const multiple = of("mainUs") / of("mainUs", "ordinary");
    const cells = [of("mainUs"), multiple, of("replicasUs"), of("callerUs"), of("perSecond")];
    return [build === 0 ? name : "  against", ...cells.map(textOf)];
  }),
);
const headings = ["shape", "main µs", "× ordinary", "replicas µs", "caller µs", "per second"];
process.stdout.write(formatTable(headings, rows));
