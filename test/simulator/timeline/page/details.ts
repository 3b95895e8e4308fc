/** What is known of something that is pointed at or chosen. Texts of the run become text nodes, never markup. */
import type { Item } from "./model.ts";
import { rowAt } from "./model.ts";
import type { Scene, Target } from "./scene.ts";
import { durationText, secondsText } from "./window.ts";
import { endingText, endName, messageName, requestText, roleText, wayText } from "./words.ts";

export interface Explanation {
  readonly title: string;
  readonly lines: readonly string[];
}

/** The number of lines shown at once for several faults. */
const linesMax = 12;

export function explain(scene: Scene, target: Target, atUs: number): Explanation {
  const { data } = scene.model;
  switch (target.type) {
    case "item":
      return { title: itemTitle(target.item), lines: [target.item.detail].filter(Boolean) };
    case "items": {
      const { items } = target;
      const lines = items.slice(0, linesMax).map((item) => {
        return `${secondsText(item.at)}  ${itemTitle(item)} ${item.detail}`;
      });
      if (items.length > linesMax) lines.push(`and ${items.length - linesMax} more: zoom in`);
      return { title: `${items.length} faults`, lines };
    }
    case "request": {
      const { row } = target;
      const { at, until, client } = data.requests;
      const name = scene.model.clients[client[row]!]!;
      const waited = `${endingText(data, row)} ${durationText(until[row]! - at[row]!)}`;
      const times = `${secondsText(at[row]!)} to ${secondsText(until[row]!)}`;
      return { title: `${name} ${requestText(data, row)}`, lines: [waited, times] };
    }
    case "message": {
      const { row } = target;
      const { at, took, size } = data.messages;
      const sent = `sent at ${secondsText(at[row]!)}, on its way for ${durationText(took[row]!)}`;
      return {
        title: messageName(data, row),
        lines: [wayText(data, row), sent, `${size[row]!.toLocaleString("en")} bytes`],
      };
    }
    default: {
      const member = scene.model.members[target.end];
      if (member === undefined) return { title: secondsText(atUs), lines: [] };
      const cut = member.cuts.find(({ from, to }) => from <= atUs && atUs < to);
      return {
        title: `${member.name} at ${secondsText(atUs)}`,
        lines: [stateText(scene, target.end, atUs), cut?.text ?? ""].filter(Boolean),
      };
    }
  }
}

function itemTitle({ who, name }: Item): string {
  return who === "-" ? name : `${who} ${name}`;
}

function stateText(scene: Scene, end: number, atUs: number): string {
  const { at, role, view, op, commit } = scene.model.data.states[end]!;
  const row = rowAt(at, atUs);
  if (row < 0) return "not started yet";
  return `${roleText(role[row]!)}, view ${view[row]}, executed op ${commit[row]} of ${op[row]}`;
}

/** When a target is: for a line through the lanes. */
export function timeOf(scene: Scene, target: Target, pointedUs: number): number {
  const { requests, messages } = scene.model.data;
  switch (target.type) {
    case "item":
      return target.item.at;
    case "items":
      return target.items[0]!.at;
    case "request":
      return requests.at[target.row]!;
    case "message":
      return messages.at[target.row]!;
    default:
      return pointedUs;
  }
}

/** All replicas at a time, as a table. */
export function statesTable(scene: Scene, atUs: number): HTMLTableElement {
  const table = document.createElement("table");
  const addRow = (cells: readonly string[], tag: "th" | "td"): void => {
    const row = table.insertRow();
    for (const text of cells) {
      const cell = document.createElement(tag);
      cell.textContent = text;
      row.append(cell);
    }
  };
  addRow(["", "role", "view", "head", "executed", "checkpoint"], "th");
  scene.model.data.states.forEach(({ at, role, view, op, commit, checkpoint }, end) => {
    const row = rowAt(at, atUs);
    const name = endName(scene.model.data, end);
    if (row < 0) {
      addRow([name, "not started", "", "", "", ""], "td");
      return;
    }
    const numbers = [view, op, commit, checkpoint].map((column) => String(column[row]));
    addRow([name, roleText(role[row]!), ...numbers], "td");
  });
  return table;
}
