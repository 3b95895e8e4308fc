/** Reads a JSON body, and refuses what decoding or `JSON.parse` would silently change. */
import { isUtf8 } from "node:buffer";
import type { FastifyRequest } from "fastify";
import { parseStrictly } from "../../formats/strict-json.ts";
import { Refused } from "../../protocol/books/refused.ts";
import { limits } from "./limits.ts";
import { malformed, Problem } from "./problem.ts";

export const mergePatchType = "application/merge-patch+json";

export const isMergePatch = ({ headers }: FastifyRequest): boolean =>
  headers["content-type"]?.toLowerCase().startsWith(mergePatchType) === true;

/** @throws {Problem} */
export function parseBody(bytes: Buffer): unknown {
  if (!isUtf8(bytes)) throw malformed("the body is not UTF-8");
  const hasMark = bytes[0] === 0xef && bytes[1] === 0xbb && bytes[2] === 0xbf;
  try {
    return parseStrictly("the body", bytes.toString("utf8", hasMark ? 3 : 0), limits.bodyDepth);
  } catch (error) {
    if (!(error instanceof Refused)) throw error;
    throw new Problem(error.code === "too_large" ? 413 : 400, error.code, error.message);
  }
}
