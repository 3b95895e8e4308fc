/**
 * Serves the built console. Its few files are read once, so no path of a request ever reaches the file system. They hold
 * no data, and need no token.
 */
import { createHash } from "node:crypto";
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { extname, join } from "node:path";
import { fileURLToPath } from "node:url";
import type { FastifyReply, FastifyRequest } from "fastify";

/** The same from src/gateway, dist/gateway and the bundle in dist/command. */
const folder = fileURLToPath(new URL("../../dist/console", import.meta.url));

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
  "cache-control": "no-cache",
};

function readFiles() {
  const names = existsSync(folder) ? readdirSync(folder) : [];
  return new Map(
    names
      .filter((name) => extname(name) in mediaTypes)
      .map((name) => {
        const bytes = readFileSync(join(folder, name));
        const etag = `"${createHash("sha256").update(bytes).digest("base64url")}"`;
        return [
          name === "index.html" ? "/" : `/console/${name}`,
          { bytes, etag, type: mediaTypes[extname(name)]! },
        ];
      }),
  );
}

let files: ReturnType<typeof readFiles> | undefined;

/** False if there is none. */
export function sendConsoleFile({ url, headers }: FastifyRequest, reply: FastifyReply): boolean {
  files ??= readFiles();
  const [path = ""] = url.split("?");
  const file = files.get(path);
  if (file === undefined) return false;
  reply.headers({ ...pageHeaders, etag: file.etag });
  if (headers["if-none-match"] === file.etag) reply.code(304).send();
  else reply.type(file.type).send(file.bytes);
  return true;
}
