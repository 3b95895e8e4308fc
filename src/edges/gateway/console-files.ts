/**
 * Serves the built console. Its few files are read once, so no path of a request ever reaches the file system. They hold
 * no data, and need no token.
 */
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { extname, join } from "node:path";
import type { FastifyReply, FastifyRequest } from "fastify";
import { projectRoot } from "../../service/project-root.ts";
import { checkConditions, etagOf } from "./conditions.ts";

const folder = join(projectRoot, "dist", "console");

const mediaTypes: Readonly<Record<string, string>> = {
  ".html": "text/html; charset=utf-8",
  ".js": "text/javascript; charset=utf-8",
  ".css": "text/css; charset=utf-8",
  ".svg": "image/svg+xml",
};

const pageHeaders = {
  "content-security-policy":
    "default-src 'none'; script-src 'self'; style-src 'self'; connect-src 'self'; img-src 'self'; " +
    "base-uri 'none'; form-action 'none'; frame-ancestors 'none'",
  "cross-origin-opener-policy": "same-origin",
  "cross-origin-resource-policy": "same-origin",
  "referrer-policy": "no-referrer",
  "cache-control": "no-cache, no-transform",
};

function readFiles() {
  const names = existsSync(folder) ? readdirSync(folder) : [];
  return new Map(
    names
      .filter((name) => extname(name) in mediaTypes)
      .map((name) => {
        const bytes = readFileSync(join(folder, name));
        const etag = etagOf(bytes);
        return [
          name === "index.html" ? "/" : `/console/${name}`,
          { bytes, etag, type: mediaTypes[extname(name)]! },
        ];
      }),
  );
}

let files: ReturnType<typeof readFiles> | undefined;

/** False if there is none. */
export function sendConsoleFile(request: FastifyRequest, reply: FastifyReply): boolean {
  files ??= readFiles();
  const [path = ""] = request.url.split("?");
  const file = files.get(path);
  if (file === undefined) return false;
  reply.headers({ ...pageHeaders, etag: file.etag });
  checkConditions(request, file.etag);
  reply.type(file.type).send(file.bytes);
  return true;
}
