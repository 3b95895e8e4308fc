// @module-tag nightly
/** Models that quicktype generates from /openapi.json, used through nginx. */
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { basename, delimiter, join } from "node:path";
import { InputData, JSONSchemaInput, quicktypeMultiFile } from "quicktype-core";
import { afterAll, expect, test } from "vitest";
import { ada, chart } from "../books/shop.ts";
import { cleanUp, temporaryFolder } from "../support/processes/server.ts";
import { releaseTest } from "../support/sweeps.ts";
import { book, inProject, run, startBook, startNginx } from "./nginx.ts";

afterAll(cleanUp);

/** Returns a folder with the models and the program that uses them. */
async function generate(lang: "go" | "java", components: object): Promise<string> {
  const schemas = new JSONSchemaInput(undefined);
  const uris = ["api.json#/components/schemas/"];
  await schemas.addSource({ name: "Api", uris, schema: JSON.stringify({ components }) });
  const inputData = new InputData();
  inputData.addInput(schemas);
  const rendererOptions =
    lang === "java" ? ({ package: "models", "array-type": "array" } as const) : {};
  const files = await quicktypeMultiFile({
    inputData,
    lang,
    rendererOptions,
    outputFilename: `models.${lang}`,
  });
  // These shorthands are no models, and do not compile with Debian's Jackson, which declares other exceptions.
  const models = [...files].filter(([name]) => name !== "Converter.java");
  const folder = temporaryFolder();
  for (const [name, { lines }] of models)
    writeFileSync(join(folder, basename(name)), lines.join("\n"));
  const main = lang === "go" ? "main.go" : "Main.java";
  writeFileSync(join(folder, main), readFileSync(join(import.meta.dirname, "models", main)));
  return folder;
}

async function check(
  lang: "go" | "java",
  use: (sources: string[], url: string) => Promise<unknown>,
) {
  const { port, direct } = await startBook();
  const { api, url } = await startNginx(port);
  const account = `${book}/accounts/${ada}`;
  const shared = { "wallets:*": { side: "credit", max: "70" } };
  await direct.put(`${book}/chart`, { shared });
  const settings = { title: "Ada", tags: { tier: "gold" }, max: "50", shared: { max: "60" } };
  await direct.send("PATCH", account, settings);
  const folder = await generate(lang, (await api.get("/ledger/openapi.json")).body.components);
  await use(
    readdirSync(folder).map((name) => join(folder, name)),
    `${url}/ledger${book}`,
  );
  const { items } = (await direct.get(`${book}/entries`)).body;
  expect(items.filter(({ settles }: { settles?: string }) => !settles)).toMatchObject([
    { key: "INV/2026/1", state: "posted" },
    { key: "hold/0", state: "settled" },
    { key: "hold/1", state: "settled" },
    { key: "hold/2", state: "released" },
  ]);
  const balance = (await direct.get(`${account}/balance?currency=USD`)).body;
  expect(balance).toMatchObject({ posted: "4.50 USD", incoming: "0.00 USD" });
  expect((await direct.get(account)).body).toMatchObject({ ...settings, frozen: true });
  expect((await direct.get(`${book}/chart`)).body).toEqual({ ...chart, inherit: true, shared });
}

test("Go models post, capture and release, and their unset fields remove no limit", () =>
  check("go", (sources, url) => run("go", ["run", ...sources, url])));

// It needs a JDK, and `scripts/download.mjs jackson`.
releaseTest("Java models post, capture and release, and their unset fields remove no limit", () =>
  check("java", async (sources, url) => {
    const classes = temporaryFolder();
    const path = ["-cp", [classes, inProject("build/jackson/*")].join(delimiter)];
    await run("javac", [...path, "-encoding", "UTF-8", "-d", classes, ...sources]);
    await run("java", [...path, "models.Main", url]);
  }),
);
