/** What the package takes from others: bundled packages, and the system's libraries. */
import { execFileSync } from "node:child_process";
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { projectRoot } from "../../src/service/project-root.ts";
import { sourcesIn } from "../docs/pages.ts";
import { needs } from "../support/systems.ts";

const read = (...path: string[]): string => readFileSync(join(projectRoot, ...path), "utf8");
const captured = (text: string, pattern: RegExp): string[] =>
  [...text.matchAll(pattern)].map((match) => match.slice(1).join(" "));

test.each([
  ["command", /^prom-client /],
  ["console", /^preact /],
])("the %s lists the licence of every bundled package", (folder, one) => {
  const bundled = readdirSync(join(projectRoot, "dist", folder))
    .filter((name) => name.endsWith(".js"))
    .flatMap((name) => captured(read("dist", folder, name), /^\/\*! (\S+) (\d\S+)$/gm));
  const listed = captured(
    read("dist", folder, "THIRD-PARTY.md"),
    /^\| (\S+) \| (\d\S+) \| .+ \|$/gm,
  );
  expect(listed).toContainEqual(expect.stringMatching(one));
  expect(new Set(listed)).toEqual(new Set(bundled));
});

test("libraries whose internals we use have an exact version", () => {
  const { devDependencies } = JSON.parse(read("package.json"));
  const deep = sourcesIn("src").flatMap(({ text }) =>
    captured(text, /from "([\w@][^"]*?)\/(?:src|lib|dist)\//g),
  );
  expect(deep).toContain("hyparquet");
  // registry.ts replaces methods of the first; the bundle drops the side effects of the second.
  for (const name of ["prom-client", "hyparquet-compressors", ...deep]) {
    expect(devDependencies[name], name).toMatch(/^\d+\.\d+\.\d+$/);
  }
});

/** The newest symbol versions of RHEL 9: glibc 2.34 and the runtime of GCC 11. Ubuntu 22.04 has later ones. */
const newest: Record<string, string> = {
  GLIBC: "2.34",
  GLIBCXX: "3.4.29",
  CXXABI: "1.3.13",
  GCC: "7.0.0",
};

test("an addon that is built here needs only glibc 2.34", needs("addon", "linuxAbi"), () => {
  const addon = join(projectRoot, "build", "pacioli.node");
  const versions = execFileSync("readelf", ["--version-info", "--wide", addon], {
    encoding: "utf8",
  });
  const needed = [...versions.matchAll(/ ([A-Z]+)_(\S+) /g)];
  expect(needed.length).toBeGreaterThan(0);
  const tooNew = needed.filter(
    ([, library, version]) =>
      version!.localeCompare(newest[library!] ?? "", "en", { numeric: true }) > 0,
  );
  expect(tooNew.map(([name]) => name.trim())).toEqual([]);
});

test("the addon loads without libuv, as under Deno", needs("addon", "linuxAbi"), () => {
  const addon = join(projectRoot, "build", "pacioli.node");
  const symbols = execFileSync("readelf", ["--dyn-syms", "--wide", addon], { encoding: "utf8" });
  expect(symbols).toMatch(/WEAK .* uv_backend_fd/);
  expect(symbols).not.toMatch(/GLOBAL .* uv_/);
});
