/** What is on the screen: the run, the part of it that is shown, and what the reader has chosen. */
import type { Label } from "./labels.ts";
import type { Layout } from "./layout.ts";
import type { Item, ItemKind, Model } from "./model.ts";
import { hasWords, type Query } from "./query.ts";
import type { Theme } from "./theme.ts";
import type { Window } from "./window.ts";
import { messageText } from "./words.ts";

/** Something that can be pointed at. Rows are those of the data's columns. */
export type Target =
  | { readonly type: "item"; readonly item: Item }
  | { readonly type: "items"; readonly items: readonly Item[] }
  | { readonly type: "request"; readonly row: number }
  | { readonly type: "message"; readonly row: number }
  | { readonly type: "time"; readonly end: number };

/** Where a target was drawn, for finding it again. */
export interface Place {
  readonly target: Target;
  readonly left: number;
  readonly top: number;
  readonly right: number;
  readonly bottom: number;
  /** A line from one corner to the opposite one; drawn upwards when it is "up". */
  readonly line?: "down" | "up";
}

export interface Scene {
  readonly model: Model;
  layout: Layout;
  theme: Theme;
  window: Window;
  scrollY: number;
  /** Kinds that are hidden. */
  readonly hidden: Set<ItemKind>;
  /** What is looked for. */
  query: Query;
  /** Items that are neither hidden nor without the words. */
  items: readonly Item[];
  /** Rows of messages, likewise. */
  messages: readonly number[];
  /** Where the pointer is. Microseconds. */
  pointedUs: number | null;
  selected: { readonly target: Target; readonly atUs: number } | null;
  /** Made by painting. */
  places: Place[];
  labels: Label[];
  /** Messages that there were too many of, or null. */
  crowd: number | null;
}

export function xOf(scene: Scene, timeUs: number): number {
  const { from, to } = scene.window;
  const { gutter, width } = scene.layout;
  return gutter + ((timeUs - from) * (width - gutter)) / (to - from);
}

export function timeAt(scene: Scene, x: number): number {
  const { from, to } = scene.window;
  const { gutter, width } = scene.layout;
  return from + ((x - gutter) * (to - from)) / (width - gutter);
}

/** Sent again and again, whatever happens. */
const beats: readonly string[] = ["ping", "pong", "pingClient", "pongClient", "commit", "levels"];

export function kindOfMessage(model: Model, row: number): ItemKind {
  const { commands, messages } = model.data;
  return beats.includes(commands[messages.command[row]!]!) ? "beat" : "message";
}

/** After a change of what is hidden or looked for. */
export function applyFilter(scene: Scene): void {
  const { model, hidden, query } = scene;
  scene.items = model.items.filter(
    ({ kind, who, name, detail }) =>
      !hidden.has(kind) && hasWords(query, `${who} ${name} ${detail}`),
  );
  const rows: number[] = [];
  for (let row = 0; row < model.data.messages.at.length; row += 1) {
    if (hidden.has(kindOfMessage(model, row))) continue;
    if (query.length === 0 || hasWords(query, messageText(model.data, row))) rows.push(row);
  }
  scene.messages = rows;
}
