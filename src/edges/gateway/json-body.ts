/** Reads a JSON body, and refuses what decoding or `JSON.parse` would silently change. */
import type { FastifyRequest } from "fastify";
import { parseStrictly } from "../../formats/strict-json.ts";
import { Refused } from "../../protocol/books/refused.ts";
import { limits } from "./limits.ts";
import { malformed, Problem } from "./problem.ts";

export const mergePatchType = "application/merge-patch+json";

export const isMergePatch = ({ headers }: FastifyRequest): boolean =>
  headers["content-type"]?.toLowerCase().startsWith(mergePatchType) === true;

/** JSON between programs is always UTF-8. The decoder drops a byte order mark. */
const utf8 = new TextDecoder("utf-8", { fatal: true });

/** @throws {Problem} */
export function parseBody(bytes: Buffer): unknown {
  let text: string;
  try {
    text = utf8.decode(bytes);
  } catch {
    throw malformed("the body is not UTF-8");
  }
  try {
    return parseStrictly("the body", text, limits.bodyDepth);
  } catch (error) {
    if (!(error instanceof Refused)) throw error;
    throw new Problem(error.code === "too_large" ? 413 : 400, error.code, error.message);
  }
}
