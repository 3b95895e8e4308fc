/** The file formats of an export, and what their encoders have in common. */
import type { Page } from "../history/page.ts";

export const formats = ["csv", "jsonl", "parquet"] as const;
export type Format = (typeof formats)[number];

/** The format that a file's name implies. */
export function formatOfName(path: string): Format | undefined {
  const name = path.toLowerCase().replace(/\.ndjson$/, ".jsonl");
  return formats.find((format) => name.endsWith(`.${format}`));
}

/** Turns pages of rows into the bytes of a file. A result is valid until the next call. */
export interface Encoder {
  /** @param summary - For the last of these rows. Empty unless they are the last of the file. */
  encode(page: Page, summary: string): Uint8Array;
  finish(): Uint8Array;
}
