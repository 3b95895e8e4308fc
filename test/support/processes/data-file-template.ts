/**
 * Newly formatted data files without the work of formatting: what `pacioli format` writes is a few sectors in a file
 * that else holds zeros. These sectors are kept under build/, by the build that wrote them, and a copy has holes for the
 * rest. All copies of one template have the same identity: files that shall pass for different ones of a replica must
 * be formatted.
 */
import { createHash } from "node:crypto";
import {
  closeSync,
  ftruncateSync,
  mkdirSync,
  openSync,
  readdirSync,
  readFileSync,
  readSync,
  renameSync,
  rmSync,
  statSync,
  writeFileSync,
  writeSync,
} from "node:fs";
import { join } from "node:path";
import { deserialize, serialize } from "node:v8";
import { projectRoot } from "../../../src/service/project-root.ts";

interface Template {
  readonly sizeBytes: number;
  readonly parts: readonly { readonly at: number; readonly bytes: Uint8Array }[];
}

const blockSize = 4096;
const stepSize = 256 * blockSize;
const folder = join(projectRoot, "build", "data-file-templates");

const templates = new Map<string, Template>();

/**
 * @param command - The script whose files these are; it names its parts by their content, so its own text tells builds
 *   apart.
 * @param key - What the file is like.
 * @param format - Makes such a file.
 */
export function copyTemplate(
  path: string,
  command: string,
  key: string,
  format: (path: string) => void,
): void {
  let template = templates.get(key);
  if (template === undefined) {
    template = find(command, key, format);
    templates.set(key, template);
  }
  const file = openSync(path, "wx", 0o600);
  ftruncateSync(file, template.sizeBytes);
  for (const { at, bytes } of template.parts) writeSync(file, bytes, 0, bytes.length, at);
  closeSync(file);
}

function find(command: string, key: string, format: (path: string) => void): Template {
  const build = createHash("sha256").update(readFileSync(command)).digest("hex").slice(0, 16);
  const name = createHash("sha256").update(key).digest("hex").slice(0, 16);
  const kept = join(folder, `${build}-${name}`);
  try {
    return deserialize(readFileSync(kept)) as Template;
  } catch {
    // It is the first time; or another process, of another build, has removed it.
  }
  mkdirSync(folder, { recursive: true });
  for (const other of readdirSync(folder)) {
    if (!other.startsWith(build)) rmSync(join(folder, other), { force: true });
  }
  const draft = `${kept}.${process.pid}`;
  format(draft);
  const template = read(draft);
  rmSync(draft);
  writeFileSync(draft, serialize(template));
  renameSync(draft, kept);
  return template;
}

function read(path: string): Template {
  const sizeBytes = statSync(path).size;
  const parts: { at: number; bytes: Uint8Array }[] = [];
  const zeros = Buffer.alloc(blockSize);
  const step = Buffer.alloc(stepSize);
  const file = openSync(path, "r");
  for (let from = 0; from < sizeBytes; from += stepSize) {
    const length = readSync(file, step, 0, stepSize, from);
    for (let at = 0; at < length; at += blockSize) {
      const block = step.subarray(at, Math.min(at + blockSize, length));
      if (!block.equals(zeros)) parts.push({ at: from + at, bytes: Uint8Array.from(block) });
    }
  }
  closeSync(file);
  return { sizeBytes, parts };
}
