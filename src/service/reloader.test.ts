// @module-tag quick
import * as fs from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import { has } from "../../test/support/systems.ts";
import { Reloader, restlessPollsMax, retryPolls } from "./reloader.ts";

/** A certificate and a key that must be equal, mounted as Kubernetes mounts a secret, or else as plain files. */
function mounted() {
  vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout"] });
  const folder = fs.mkdtempSync(join(tmpdir(), "pacioli-"));
  const at = (...names: string[]): string => join(folder, ...names);
  const names = ["cert", "key"];
  function swap(text: string): void {
    if (!has.symbolicLinks) {
      for (const name of names) {
        fs.writeFileSync(at("draft"), text);
        fs.renameSync(at("draft"), at(name));
      }
      return;
    }
    fs.mkdirSync(at(text));
    for (const name of names) fs.writeFileSync(at(text, name), text);
    fs.symlinkSync(text, at("..data_tmp"));
    fs.renameSync(at("..data_tmp"), at("..data"));
  }
  swap("a");
  if (has.symbolicLinks) for (const name of names) fs.symlinkSync(join("..data", name), at(name));
  const reloader = new Reloader(names.map((name) => at(name)));
  const events: string[] = [];
  const check = vi.fn();
  reloader.start({
    load() {
      const [cert, key] = names.map((name) => fs.readFileSync(at(name), "utf8"));
      if (cert !== key) throw new Error("mismatch");
      check();
      events.push(cert!);
    },
    onFailure: (reason) => events.push(reason.split(":")[0]!),
  });
  onTestFinished(() => {
    reloader.stop();
    vi.useRealTimers();
    fs.rmSync(folder, { recursive: true });
  });
  async function polls(count: number): Promise<string[]> {
    for (let poll = 0; poll < count; poll += 1) await reloader.poll();
    return events.splice(0);
  }
  return { reloader, at, swap, polls, check };
}

test("a swapped link is loaded once, and unchanged files only on request", async () => {
  const { reloader, swap, polls } = mounted();
  expect(await polls(20)).toEqual([]);
  swap("b");
  expect(await polls(20)).toEqual(["b"]);
  swap("c");
  reloader.reload();
  reloader.reload();
  expect(await polls(20)).toEqual(["c", "c"]);
});

test("files are not read while they are being written", async () => {
  const { at, polls } = mounted();
  for (const name of ["cert", "cert", "key", "key"]) {
    fs.appendFileSync(at(name), "+");
    expect(await polls(1)).toEqual([]);
  }
  expect(await polls(1)).toEqual(["a++"]);
});

test("files that never rest are loaded in the end", async () => {
  const { swap, polls } = mounted();
  for (let poll = 1; poll <= restlessPollsMax; poll += 1) {
    swap(`${poll}`);
    expect(await polls(1)).toEqual(poll < restlessPollsMax ? [] : [`${poll}`]);
  }
});

test("a late or missing key is reported once, and loaded when it arrives", async () => {
  const { reloader, at, polls } = mounted();
  fs.writeFileSync(at("cert"), "new");
  expect([await polls(20), reloader.failure]).toEqual([["mismatch"], "mismatch"]);
  fs.rmSync(at("key"));
  expect(await polls(20)).toEqual(["ENOENT"]);
  fs.writeFileSync(at("key"), "new");
  expect([await polls(2), reloader.failure]).toEqual([["new"], null]);
});

test("a failure that passes by itself needs no further change", async () => {
  const { swap, polls, check } = mounted();
  check.mockImplementationOnce(() => {
    throw new Error("not valid yet");
  });
  swap("b");
  expect(await polls(2 + retryPolls)).toEqual(["not valid yet", "b"]);
});

test("a change during a load is loaded too", async () => {
  const { swap, polls, check } = mounted();
  check.mockImplementationOnce(() => swap("c"));
  swap("b");
  expect(await polls(4)).toEqual(["b", "c"]);
});
