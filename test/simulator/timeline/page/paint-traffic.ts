/** Clients' requests with their waits, and messages on their way from lane to lane. */
import { Ending, Fate } from "../data.ts";
import { widthOf } from "./labels.ts";
import { anchorOf, type Lane } from "./layout.ts";
import { type Scene, xOf } from "./scene.ts";
import type { ColourName } from "./theme.ts";
import { messageName, requestText } from "./words.ts";

type Context = CanvasRenderingContext2D;

/**
 * More messages than this are a grey mass: the reader is asked to zoom in. Those that were looked for are shown
 * earlier, and a few always.
 */
const messagesMax = { few: 40, usual: 250, searched: 1000 } as const;

/** So few have room for their names. */
const namedMax = 150;

/** A steeper message would be covered by its name. Pixels. */
const namedFlight = 8;

/** Many that all but stand upright tell nothing: half of them are on their way for so long. Pixels. */
const flightLeast = 2;

export function paintClient(context: Context, scene: Scene, lane: Lane): void {
  const { window, layout, model } = scene;
  const { colours, hatch } = scene.theme;
  if (scene.hidden.has("client")) return;
  const client = lane.end - model.members.length;
  const { at, until, client: clients, ending } = model.data.requests;
  const top = lane.top + 2;
  const height = lane.height - 4;
  for (let row = 0; row < at.length; row += 1) {
    if (clients[row] !== client || until[row]! < window.from || at[row]! > window.to) continue;
    const left = Math.max(layout.gutter - 4, xOf(scene, at[row]!));
    const right = Math.min(layout.width + 4, xOf(scene, until[row]!));
    const width = Math.max(1.5, right - left);
    const waiting = ending[row] === Ending.waiting;
    const answered = ending[row] === Ending.answered;
    context.fillStyle = answered ? colours.request : colours.cut;
    context.beginPath();
    context.roundRect(left, top, width, height, Math.min(3, width / 2));
    context.fill();
    if (!answered && width > 3) {
      context.fillStyle = hatch;
      context.fill();
      context.strokeStyle = waiting ? colours.fault : colours["strong-line"];
      context.lineWidth = 1;
      context.stroke();
    }
    const target = { type: "request", row } as const;
    scene.places.push({ target, left, right: left + width, top, bottom: top + height });
    if (width < 50) continue;
    const text = requestText(model.data, row);
    if (widthOf(context, text) + 12 > width) continue;
    const y = top + height / 2;
    const ground = answered ? "request" : "cut";
    const colour = answered ? "on-request" : "text";
    scene.labels.push({ text, left: left + 6, y, colour, ground, font: "normal" });
  }
}

const families: Readonly<Record<string, ColourName>> = {
  request: "message-client",
  reply: "message-client",
  eviction: "message-client",
  prepare: "message-log",
  prepareOk: "message-log",
  commit: "message-log",
  exitView: "message-view",
  joinView: "message-view",
  getView: "message-view",
  view: "message-view",
  ping: "message-beat",
  pong: "message-beat",
  levels: "message-beat",
  pingClient: "message-beat",
  pongClient: "message-beat",
};

/** Rows of the messages on the screen; null: too many, whose number is in `crowd`. */
function visibleMessages(scene: Scene): number[] | null {
  const { window, model, layout } = scene;
  const { at, took } = model.data.messages;
  const searching = scene.query.length > 0;
  const most = searching ? messagesMax.searched : messagesMax.usual;
  const shortUs = (flightLeast * (window.to - window.from)) / (layout.width - layout.gutter);
  const rows: number[] = [];
  let count = 0;
  let short = 0;
  for (const row of scene.messages) {
    if (at[row]! > window.to || at[row]! + took[row]! < window.from) continue;
    count += 1;
    if (took[row]! < shortUs) short += 1;
    if (count <= most) rows.push(row);
  }
  const isClear = searching || count <= messagesMax.few || short <= count / 2;
  const isShown = count <= most && isClear;
  scene.crowd = isShown ? null : count;
  return isShown ? rows : null;
}

export function paintMessages(context: Context, scene: Scene): void {
  const rows = visibleMessages(scene);
  if (rows === null) return;
  const { data } = scene.model;
  const { colours } = scene.theme;
  const { at, took, from, to, command, fate } = data.messages;
  const names: Name[] = [];
  context.lineWidth = 1.25;
  for (const row of rows) {
    const family = families[data.commands[command[row]!]!] ?? "message-repair";
    const x0 = xOf(scene, at[row]!);
    const y0 = anchorOf(scene.layout, from[row]!);
    let x1 = xOf(scene, at[row]! + took[row]!);
    let y1 = anchorOf(scene.layout, to[row]!);
    const arrives = fate[row] === Fate.arrived || fate[row] === Fate.damaged;
    if (!arrives) {
      // It ends halfway, between the lanes.
      x1 = x0 + Math.max(6, (x1 - x0) / 2);
      y1 = y0 + (y1 - y0) * 0.45;
    }
    context.strokeStyle = arrives ? colours[family] : colours.fault;
    context.fillStyle = context.strokeStyle;
    context.setLineDash(arrives ? [] : [3, 3]);
    context.beginPath();
    context.moveTo(x0, y0);
    context.lineTo(x1, y1);
    context.stroke();
    context.setLineDash([]);
    if (arrives) paintHead(context, x0, y0, x1, y1);
    else paintCross(context, x1, y1);
    const [left, right] = [Math.min(x0, x1), Math.max(x0, x1)];
    const [top, bottom] = [Math.min(y0, y1), Math.max(y0, y1)];
    const line = y1 > y0 ? "down" : "up";
    scene.places.push({ target: { type: "message", row }, left, right, top, bottom, line });
    if (rows.length > namedMax || x1 - x0 < namedFlight) continue;
    // One name is enough for what goes to several at once.
    const text = messageName(data, row);
    if (names.some((other) => other.text === text && other.from === y0 && x0 - other.at < 3)) {
      continue;
    }
    names.push({ text, at: x0, from: y0, x: x0 + (x1 - x0) * 0.4, y: y0 + (y1 - y0) * 0.4 });
  }
  placeNames(context, scene, names);
}

function paintHead(context: Context, x0: number, y0: number, x1: number, y1: number): void {
  const angle = Math.atan2(y1 - y0, x1 - x0);
  context.beginPath();
  context.moveTo(x1, y1);
  for (const side of [-0.42, 0.42]) {
    context.lineTo(x1 - 8 * Math.cos(angle + side), y1 - 8 * Math.sin(angle + side));
  }
  context.closePath();
  context.fill();
}

function paintCross(context: Context, x: number, y: number): void {
  context.beginPath();
  context.moveTo(x - 3.5, y - 3.5);
  context.lineTo(x + 3.5, y + 3.5);
  context.moveTo(x + 3.5, y - 3.5);
  context.lineTo(x - 3.5, y + 3.5);
  context.stroke();
}

interface Name {
  readonly text: string;
  /** Where the message begins. */
  readonly at: number;
  readonly from: number;
  readonly x: number;
  readonly y: number;
}

/** Names of messages, where there is room between those of others. */
function placeNames(context: Context, scene: Scene, names: readonly Name[]): void {
  const taken: { left: number; right: number; y: number }[] = [];
  for (const { text, x, y } of names) {
    const left = x + 5;
    const right = left + widthOf(context, text, "small");
    const isTaken = (other: (typeof taken)[number]): boolean =>
      Math.abs(other.y - y) < 15 && other.left < right && left < other.right;
    if (left < scene.layout.gutter || taken.some(isTaken)) continue;
    taken.push({ left: left - 6, right: right + 6, y });
    scene.labels.push({ text, left, y, colour: "text", ground: "background", font: "small" });
  }
}
