/**
 * Checks the parts of a request against their schemas. Nothing is coerced or dropped. A query string has no types, so
 * its integers, booleans and lists are read by the schema.
 */
import type { TProperties, TSchema } from "typebox";
import { Compile, Errors } from "typebox/schema";
import { malformed, Problem } from "./problem.ts";
import type { Shape } from "./spellings.ts";

/** Returns a function that returns its argument or throws a `Problem`. It compiles at first use, for a quick start. */
export function checker(part: string, schema: TSchema): (value: unknown) => unknown {
  let compiled: { Check(value: unknown): boolean } | undefined;
  return (value) => {
    compiled ??= Compile(schema);
    if (compiled.Check(value)) return value;
    throw faultOf(part, schema, value);
  };
}

function faultOf(part: string, schema: TSchema, value: unknown): Problem {
  const [, [error]] = Errors(schema, value);
  if (error === undefined) return malformed(`${part} does not fit its schema`);
  const path = error.instancePath.slice(1, 200);
  const place = path === "" ? part : `${path} in ${part}`;
  const line = /^(?:entries\/\d+\/)?lines\/(\d+)/.exec(path)?.[1];
  const about = { line: line === undefined ? undefined : Number(line) };
  switch (error.keyword) {
    case "maxItems":
      return new Problem(413, "too_large", `${place} ${error.message}`);
    case "boolean":
      return malformed(`${place} is an unknown field`, about);
    case "enum":
      return malformed(`${place} must be one of ${error.params.allowedValues.join(", ")}`, about);
    case "required": {
      const fields = path === "" ? (schema as Shape).properties : undefined;
      const missing = error.params.requiredProperties.map((name) => {
        const example = fields?.[name]?.examples?.[0];
        return example === undefined ? `'${name}'` : `'${name}' (such as ${example})`;
      });
      return malformed(`${place} needs ${missing.join(" and ")}`, about);
    }
    default:
      return malformed(`${place} ${error.message}`, about);
  }
}

/** An unescaped "+" arrives as a space. Between a time and its offset, it can mean nothing else. */
const lostPlus = /(:\d\d(?:\.\d{1,9})?) (\d\d(?::?\d\d)?)$/;

/** Unlike `URLSearchParams`, it refuses escapes that are not UTF-8. @throws {Problem} */
export function readQuery(url: string, fields: TProperties): Record<string, unknown> {
  const query: Record<string, unknown> = {};
  const start = url.indexOf("?");
  if (start === -1) return query;
  for (const pair of url.slice(start + 1).split("&")) {
    if (pair === "") continue;
    const [name = "", ...rest] = pair.split("=").map(unescaped);
    if (!Object.hasOwn(fields, name)) {
      const known = Object.keys(fields).join(", ") || "none";
      throw malformed(`there is no parameter ${JSON.stringify(name)}; this route has ${known}`);
    }
    const text = rest.join("=");
    const { type, "x-kind": kind } = fields[name] as Shape;
    if (type === "array") {
      query[name] ??= [];
      (query[name] as string[]).push(text);
    } else if (name in query) throw malformed(`the parameter ${name} is given twice`);
    else if (type === "integer" && /^(0|[1-9]\d{0,14})$/.test(text)) query[name] = Number(text);
    else if (type === "boolean" && /^(true|false)$/i.test(text))
      query[name] = text.toLowerCase() === "true";
    else if (kind === "moment") query[name] = text.replace(lostPlus, "$1+$2");
    else query[name] = text;
  }
  return query;
}

export const badUrl = malformed("the URL must be percent-encoded UTF-8; write a % as %25");

function unescaped(text: string): string {
  try {
    return decodeURIComponent(text.replaceAll("+", " "));
  } catch {
    throw badUrl;
  }
}
