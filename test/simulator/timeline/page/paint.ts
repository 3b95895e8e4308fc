/**
 * Paints the whole scene: lanes first, what lies over them, then the fixed edges (names at the left, times and the
 * overview of the run at the top).
 */
import { paintLabels } from "./labels.ts";
import { type Lane, overviewHeight, scrollMax } from "./layout.ts";
import { firstFrom, type Item, rowAt } from "./model.ts";
import { paintMarks } from "./paint-marks.ts";
import { paintMember, visibleOps } from "./paint-members.ts";
import { paintClient, paintMessages } from "./paint-traffic.ts";
import { type Scene, xOf } from "./scene.ts";
import { fonts } from "./theme.ts";
import { secondsText, tickStep } from "./window.ts";
import { roleText } from "./words.ts";

type Context = CanvasRenderingContext2D;

export function paint(context: Context, scene: Scene, ratio: number): void {
  const { layout, theme, scrollY } = scene;
  const { width, height, top, gutter } = layout;
  scene.places = [];
  scene.labels = [];
  context.setTransform(ratio, 0, 0, ratio, 0, 0);
  context.fillStyle = theme.colours.background;
  // Widths and heights may have fractions, whose pixels would keep a shade of what was there.
  context.fillRect(0, 0, width + 1, height + 1);
  context.font = fonts.normal;
  context.textBaseline = "middle";
  const step = tickStep(scene.window, (width - gutter) / 90);
  paintTicks(context, scene, step);
  context.save();
  context.beginPath();
  context.rect(gutter, top, width - gutter, layout.bottom - top);
  context.clip();
  context.translate(0, top - scrollY);
  const items = itemsByEnd(scene);
  paintLanes(context, scene, items);
  paintMessages(context, scene);
  paintLabels(context, theme, scene.labels);
  for (const lane of layout.lanes) paintMarks(context, scene, lane, items.get(lane.end) ?? []);
  context.restore();
  paintScrollbar(context, scene);
  paintEnd(context, scene);
  paintPointer(context, scene);
  paintNames(context, scene);
  paintAxis(context, scene, step);
  paintOverview(context, scene);
}

/** What is in view, by lane. */
function itemsByEnd({ items, window }: Scene): Map<number, Item[]> {
  const found = new Map<number, Item[]>();
  for (let at = firstFrom(items, window.from, (item) => item.at); at < items.length; at += 1) {
    const item = items[at]!;
    if (item.at > window.to) break;
    const lane = found.get(item.end);
    if (lane === undefined) found.set(item.end, [item]);
    else lane.push(item);
  }
  return found;
}

function paintLanes(
  context: Context,
  scene: Scene,
  items: ReadonlyMap<number, readonly Item[]>,
): void {
  const { layout, model } = scene;
  const ops = visibleOps(scene);
  for (const lane of layout.lanes) {
    if (lane.end < 0) paintPhases(context, scene, lane);
    else if (lane.end < model.members.length) {
      paintMember(context, scene, lane, items.get(lane.end) ?? [], ops);
    } else {
      paintClient(context, scene, lane);
    }
  }
}

/** Phases of the run. */
function paintPhases(context: Context, scene: Scene, lane: Lane): void {
  const { colours } = scene.theme;
  const { healedUs, nightUntilUs, endUs } = scene.model.data;
  const phases: [number, number, string][] = [[0, healedUs ?? endUs, "faults strike"]];
  if (healedUs !== null) {
    const morning = Math.min(endUs, Math.max(healedUs, nightUntilUs));
    if (morning > healedUs) phases.push([healedUs, morning, "healed; nobody asks for anything"]);
    phases.push([morning, endUs, "healed; everything must be answered"]);
  }
  for (const [from, to, text] of phases) {
    const left = Math.max(scene.layout.gutter, xOf(scene, from));
    const right = Math.min(scene.layout.width, xOf(scene, to));
    if (right <= left) continue;
    context.fillStyle = colours["strong-line"];
    context.fillRect(left, lane.top + 21, right - left - 2, 1);
    context.fillStyle = colours.muted;
    if (context.measureText(text).width + 12 < right - left) {
      context.fillText(text, left + 4, lane.top + 11);
    }
  }
}

function paintTicks(context: Context, scene: Scene, step: number): void {
  const { layout, theme, window } = scene;
  context.fillStyle = theme.colours.line;
  for (let at = Math.ceil(window.from / step) * step; at <= window.to; at += step) {
    const x = Math.round(xOf(scene, at));
    if (x > layout.gutter) context.fillRect(x, layout.top, 1, layout.height - layout.top);
  }
}

/** Where more lanes are than there is room for, the reader sees that there are. */
function paintScrollbar(context: Context, { layout, theme, scrollY }: Scene): void {
  if (scrollMax(layout) === 0) return;
  const height = layout.bottom - layout.top;
  const scale = height / layout.contentHeight;
  context.fillStyle = theme.colours["strong-line"];
  context.fillRect(layout.width - 5, layout.top + scrollY * scale, 4, height * scale);
}

function paintEnd(context: Context, scene: Scene): void {
  const { model, theme, layout } = scene;
  context.fillStyle = theme.colours.background;
  context.fillRect(0, layout.bottom, layout.width + 1, layout.height - layout.bottom + 1);
  const { endUs, failure } = model.data;
  const x = xOf(scene, endUs);
  if (x < layout.gutter || x > layout.width) return;
  const failed = failure !== null;
  context.fillStyle = failed ? theme.colours.fault : theme.colours.muted;
  context.fillRect(x - (failed ? 1 : 0), layout.top, failed ? 2 : 1, layout.height - layout.top);
  const text = failed ? "failed here" : "end";
  context.font = fonts.strong;
  const width = context.measureText(text).width + 14;
  const left = Math.max(layout.gutter, x - width + 1);
  context.fillRect(left, layout.bottom, width, layout.height - layout.bottom);
  context.fillStyle = failed ? theme.colours["on-fault"] : theme.colours.background;
  context.fillText(text, left + 7, (layout.bottom + layout.height) / 2 + 0.5);
  context.font = fonts.normal;
}

function paintPointer(context: Context, scene: Scene): void {
  const { layout, theme, selected, pointedUs } = scene;
  const line = (timeUs: number, colour: string): void => {
    const x = Math.round(xOf(scene, timeUs));
    if (x < layout.gutter) return;
    context.fillStyle = colour;
    context.fillRect(x, layout.top, 1, layout.bottom - layout.top);
  };
  if (selected !== null) line(selected.atUs, theme.colours.accent);
  if (pointedUs !== null) line(pointedUs, theme.colours.muted);
}

/** Names of lanes, and what replicas are like at the time that is pointed at. */
function paintNames(context: Context, scene: Scene): void {
  const { layout, theme, model, scrollY } = scene;
  const { colours } = theme;
  const { gutter, bottom, top, marksHeight } = layout;
  context.fillStyle = colours.background;
  context.fillRect(0, top, gutter, bottom - top);
  context.fillStyle = colours.line;
  context.fillRect(gutter - 1, top, 1, bottom - top);
  context.save();
  context.beginPath();
  context.rect(0, top, gutter, bottom - top);
  context.clip();
  context.translate(0, top - scrollY);
  const wide = gutter > 100;
  const timeUs = timeOfStates(scene);
  for (const lane of layout.lanes) {
    const member = model.members[lane.end];
    if (lane.end < 0) {
      context.fillStyle = colours.muted;
      if (wide) context.fillText("cluster", 12, lane.top + 32);
    } else if (member === undefined) {
      context.fillStyle = colours.muted;
      const name = model.clients[lane.end - model.members.length]!;
      context.fillText(wide ? `client ${name}` : name, wide ? 12 : 8, lane.top + lane.height / 2);
    } else {
      context.font = fonts.strong;
      context.fillStyle = colours.text;
      const y = lane.top + marksHeight + layout.bandHeight / 2;
      context.fillText(member.name, wide ? 12 : 8, y);
      context.font = fonts.small;
      context.fillStyle = colours.muted;
      if (wide) paintState(context, scene, lane.end, timeUs, y);
      context.font = fonts.normal;
    }
  }
  context.restore();
}

/** What is pointed at, or chosen and in view, or else the last that is in view. */
function timeOfStates({ pointedUs, selected, window, model }: Scene): number {
  if (pointedUs !== null) return pointedUs;
  const isInView = selected !== null && selected.atUs >= window.from && selected.atUs <= window.to;
  return isInView ? selected.atUs : Math.min(window.to, model.data.endUs);
}

function paintState(context: Context, scene: Scene, end: number, timeUs: number, y: number): void {
  const { at, role, view, op, commit } = scene.model.data.states[end]!;
  const row = rowAt(at, timeUs);
  if (row < 0) return;
  const name = roleText(role[row]!);
  context.fillText(name, 36, y);
  const behind = op[row] === commit[row] ? "" : ` of ${op[row]}`;
  context.fillText(`view ${view[row]} · op ${commit[row]}${behind}`, 36, y + 17);
}

function paintAxis(context: Context, scene: Scene, step: number): void {
  const { layout, theme, window } = scene;
  const { colours } = theme;
  context.fillStyle = colours.background;
  context.fillRect(0, 0, layout.width, layout.top);
  context.fillStyle = colours["strong-line"];
  context.fillRect(0, layout.top - 1, layout.width, 1);
  context.fillStyle = colours.muted;
  context.textAlign = "center";
  const y = overviewHeight + 11;
  for (let at = Math.ceil(window.from / step) * step; at <= window.to; at += step) {
    const x = xOf(scene, at);
    if (x < layout.gutter + 24 || x > layout.width - 24 || at < 0) continue;
    context.fillText(secondsText(at, step), x, y);
  }
  if (scene.pointedUs !== null) {
    const text = secondsText(scene.pointedUs, Math.max(1, step / 100));
    const half = context.measureText(text).width / 2 + 5;
    const x = Math.min(layout.width - half, Math.max(half, xOf(scene, scene.pointedUs)));
    context.fillStyle = colours.text;
    context.fillRect(x - half, overviewHeight + 2, 2 * half, 18);
    context.fillStyle = colours.background;
    context.fillText(text, x, y);
  }
  context.textAlign = "left";
}

/** The whole run: how much was done to it and when, and which part is shown below. */
function paintOverview(context: Context, scene: Scene): void {
  const { layout, theme, model, window } = scene;
  const { colours } = theme;
  const { endUs, failure } = model.data;
  const left = 8;
  const width = layout.width - 2 * left;
  const top = 6;
  const height = overviewHeight - 10;
  const scale = width / Math.max(1, endUs);
  context.fillStyle = colours.surface;
  context.fillRect(left, top, width, height);
  const bin = 3;
  const faults = new Uint16Array(Math.ceil(width / bin) + 1);
  const ops = new Uint16Array(faults.length);
  // During a search, all matches are counted above.
  const searching = scene.query.length > 0;
  for (const { at, kind } of scene.items) {
    if (kind === "fault" || searching) faults[Math.floor((at * scale) / bin)]! += 1;
    else if (kind === "execute") ops[Math.floor((at * scale) / bin)]! += 1;
  }
  const paintBins = (bins: Uint16Array, colour: string, upwards: boolean): void => {
    const most = Math.max(...bins);
    context.fillStyle = colour;
    bins.forEach((count, at) => {
      if (count === 0) return;
      const size = 2 + (count / most) * (height / 2 - 3);
      context.fillRect(
        left + at * bin,
        upwards ? top + height / 2 - size : top + height / 2,
        bin - 1,
        size,
      );
    });
  };
  paintBins(faults, searching ? colours.accent : colours.fault, true);
  paintBins(ops, colours["log-line"], false);
  if (failure !== null) {
    context.fillStyle = colours.fault;
    context.fillRect(left + width - 2, top - 2, 3, height + 4);
  }
  const from = left + Math.max(0, window.from) * scale;
  const shown = Math.max(3, (Math.min(endUs, window.to) - Math.max(0, window.from)) * scale);
  context.strokeStyle = colours.accent;
  context.lineWidth = 2;
  context.strokeRect(from, top - 1, Math.min(shown, left + width - from), height + 2);
}

/** The time in the overview at a place of the screen. */
export function overviewTime(scene: Scene, x: number): number {
  const width = scene.layout.width - 16;
  return (Math.min(width, Math.max(0, x - 8)) * scene.model.data.endUs) / width;
}
