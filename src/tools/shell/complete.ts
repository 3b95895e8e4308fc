/** What may come next in a statement that is being typed: operations, fields of the operation, flags of the field. */
import { forms } from "./forms.ts";
import { shellWords } from "./parse.ts";
import { endOfStatements } from "./scan.ts";

/**
 * @param before - The statement's earlier lines.
 * @param line - Up to the cursor.
 * @returns What completes the last word of `line`, and that word, as `node:readline` wants it.
 */
export function complete(before: string, line: string): [string[], string] {
  const text = before + line;
  const statement = text.slice(endOfStatements(text)).trimStart();
  const word = /[^\s,;=|]*$/.exec(line)![0];
  const candidates = wordsAfter(statement.slice(0, statement.length - word.length));
  return [candidates.filter((candidate) => candidate.startsWith(word)), word];
}

function wordsAfter(statement: string): string[] {
  const operation = /^\w+/.exec(statement)?.[0];
  if (operation === undefined) return [...Object.keys(forms), ...shellWords];
  const form = Object.hasOwn(forms, operation) ? forms[operation] : undefined;
  if (form === undefined) return [];
  const field = /(\w+)\s*=\s*([\w|\s]*\|\s*)?$/.exec(statement)?.[1];
  if (field !== undefined) {
    const rule = form.fields[field];
    return typeof rule === "object" ? Object.keys(rule) : [];
  }
  const object = statement.slice(statement.lastIndexOf(",") + 1);
  const given = new Set([...object.matchAll(/(\w+)\s*=/g)].map((match) => match[1]));
  return Object.keys(form.fields)
    .filter((name) => !given.has(name))
    .map((name) => `${name}=`);
}
