// Writes a bill of materials and checksums beside a packed package.
// Usage: node scripts/release-files.mjs FOLDER/pacioli-VERSION.tgz
//
// The libraries of the command and the console are development dependencies that the build bundles, so `npm sbom` lists
// either none of them, or the test tools too. This keeps those of its components that the package itself names.
import { execFileSync } from "node:child_process";
import { createHash } from "node:crypto";
import { readFileSync, writeFileSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import { fileURLToPath } from "node:url";

const root = join(dirname(fileURLToPath(import.meta.url)), "..");
const [tarball] = process.argv.slice(2);

function fail(sentence) {
  console.error(`pacioli: ${sentence}`);
  process.exit(1);
}

const output = (program, args, cwd) =>
  execFileSync(program, args, { cwd, encoding: "utf8", maxBuffer: 2 ** 26 });
const refOf = (component) => component["bom-ref"];
const sha256 = (path) => createHash("sha256").update(readFileSync(path)).digest("hex");

/** From the table that licences.mjs writes. */
function bundledIn(folder) {
  const list = output("tar", ["-xzOf", tarball, `package/dist/${folder}/THIRD-PARTY.md`]);
  return [...list.matchAll(/^\| (\S+) \| (\d\S*) \|/gm)].map((row) => `${row[1]}@${row[2]}`);
}

if (!tarball?.endsWith(".tgz")) fail("name the file that 'npm pack' has written.");
const { name, version } = JSON.parse(output("tar", ["-xzOf", tarball, "package/package.json"]));
const bill = JSON.parse(
  output("npm", ["sbom", "--sbom-format=cyclonedx", "--package-lock-only", "--include=dev"], root),
);
const locked = new Map(bill.components.map((component) => [refOf(component), component]));
// `npm sbom --omit=dev` would leave out a dependency that a development dependency names too.
const installed = Object.entries(
  JSON.parse(readFileSync(join(root, "package-lock.json"), "utf8")).packages,
)
  .filter(([path, { dev }]) => path !== "" && !dev)
  .map(([path, entry]) => `${path.split("node_modules/").at(-1)}@${entry.version}`);
const bundled = ["command", "console"].flatMap(bundledIn);
const shipped = [...new Set([...installed, ...bundled])].sort();
const own = `${name}@${version}`;
if (refOf(bill.metadata.component) !== own || !shipped.every((ref) => locked.has(ref)))
  fail(`'${tarball}' does not match package-lock.json; pack it again in this checkout.`);

// npm takes the name from the checkout's folder.
bill.metadata.component.name = name;
bill.metadata.component.hashes = [{ alg: "SHA-256", content: sha256(tarball) }];
bill.metadata.lifecycles = [{ phase: "post-build" }];
bill.components = shipped.map((ref) => ({
  ...locked.get(ref),
  scope: "required",
  properties: bundled.includes(ref) ? [{ name: "cdx:npm:package:bundled", value: "true" }] : [],
}));
bill.dependencies = [{ ref: own, dependsOn: shipped }];
const billPath = tarball.replace(/\.tgz$/, ".cdx.json");
writeFileSync(billPath, `${JSON.stringify(bill, null, 2)}\n`);
const sums = [tarball, billPath].map((path) => `${sha256(path)}  ${basename(path)}\n`);
writeFileSync(join(dirname(tarball), "SHA256SUMS"), sums.join(""));
