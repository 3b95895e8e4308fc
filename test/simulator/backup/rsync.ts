/**
 * Copies a folder to another machine as `rsync -a` does: it lists folders in alphabetical order, skips files whose size
 * and time are equal, and gives a file its name once it is whole. The source may change between any two steps.
 */
import { dirname } from "node:path";
import { Directory, File, type FileSystem } from "./file-system.ts";

export interface Transfer {
  readonly from: FileSystem;
  readonly to: FileSystem;
  readonly path: string;
  /** When it removes the files that the source lacks. */
  readonly deletes: "never" | "before" | "after";
}

/**
 * Yields between steps. A caller that stops there has interrupted it.
 * @returns The files that vanished or could not be read.
 */
export function* rsync({ from, to, path, deletes }: Transfer): Generator<void, string[]> {
  const listed = yield* list(from, path);
  const missed: string[] = [];
  function* removeOthers(): Generator<void> {
    for (const other of to.filesBelow(path).filter((name) => !listed.includes(name))) {
      yield to.remove(other);
    }
  }
  if (deletes === "before") yield* removeOthers();
  for (const name of listed) {
    const [file, old] = [from.find(name), to.find(name)];
    if (!(file instanceof File) || file.unreadable) {
      missed.push(name);
      continue;
    }
    if (
      old instanceof File &&
      old.modifiedUs === file.modifiedUs &&
      old.bytes.length === file.bytes.length
    )
      continue;
    const temporary = name.replace(/[^/]+$/, ".$&.part");
    to.makeFolder(dirname(name));
    to.remove(temporary);
    to.create(temporary, Object.assign(new File(), file));
    yield;
    to.rename(temporary, name);
  }
  if (deletes === "after") yield* removeOthers();
  return missed;
}

function* list(disk: FileSystem, path: string): Generator<void, string[]> {
  const folder = disk.find(path);
  if (!(folder instanceof Directory)) return [];
  const entries = [...folder.names].sort(([a], [b]) => (a < b ? -1 : 1));
  const files: string[] = [];
  yield;
  for (const [name, entry] of entries) {
    if (entry instanceof File) files.push(`${path}/${name}`);
    else if (name !== "unfinished") files.push(...(yield* list(disk, `${path}/${name}`)));
  }
  return files;
}
