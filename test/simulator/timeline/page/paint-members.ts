/**
 * A replica's lane, from top to bottom: what was done to its machine, its role and view, and its log. The log's graph
 * has the highest and lowest op on the screen at its edges, so that one op behind can be seen when zoomed in.
 */
import { Role } from "../data.ts";
import { widthOf } from "./labels.ts";
import type { Lane } from "./layout.ts";
import { type Item, type Member, type RoleSpan, rowAt } from "./model.ts";
import { type Scene, xOf } from "./scene.ts";
import type { ColourName } from "./theme.ts";
import { roleText } from "./words.ts";

type Context = CanvasRenderingContext2D;

/** Ops at the upper and lower edge of every log's graph. */
export interface OpRange {
  readonly least: number;
  readonly most: number;
}

export function visibleOps({ model, window }: Scene): OpRange {
  let least = Number.POSITIVE_INFINITY;
  let most = 0;
  for (const { at, op, commit, role } of model.data.states) {
    const first = Math.max(0, rowAt(at, window.from));
    for (let row = first; row < at.length && at[row]! <= window.to; row += 1) {
      most = Math.max(most, op[row]!);
      // An opening replica starts at its checkpoint and soon advances.
      if (role[row] !== Role.down && role[row] !== Role.opening) {
        least = Math.min(least, commit[row]!);
      }
    }
  }
  return { least: Math.min(least - 1, most - 4), most };
}

export function paintMember(
  context: Context,
  scene: Scene,
  lane: Lane,
  items: readonly Item[],
  ops: OpRange,
): void {
  const { marksHeight, bandHeight, logHeight } = scene.layout;
  const member = scene.model.members[lane.end]!;
  paintCuts(context, scene, lane, member);
  paintLog(context, scene, lane, ops);
  let painted = Number.NEGATIVE_INFINITY;
  for (const span of member.spans) {
    if (span.to < scene.window.from || span.from > scene.window.to) continue;
    // Of those that share a pixel one is enough.
    const right = xOf(scene, span.to);
    if (right - painted < 0.5) continue;
    painted = right;
    paintRole(context, scene, span, lane.top + marksHeight, bandHeight);
  }
  paintCheckpoints(context, scene, items, lane.top + marksHeight + bandHeight + logHeight);
}

interface Look {
  readonly fill: ColourName | null;
  readonly text: ColourName;
  readonly pattern: "hatch" | "dots" | null;
}

const looks: Readonly<Record<number, Look>> = {
  [Role.down]: { fill: null, text: "muted", pattern: null },
  [Role.opening]: { fill: "opening", text: "text", pattern: "dots" },
  [Role.primary]: { fill: "primary", text: "on-primary", pattern: null },
  [Role.follower]: { fill: "follower", text: "on-follower", pattern: null },
  [Role.standby]: { fill: "standby", text: "text", pattern: null },
  [Role.viewChange]: { fill: "change", text: "on-change", pattern: "hatch" },
  [Role.uncertain]: { fill: "change", text: "on-change", pattern: "dots" },
  [Role.stopped]: { fill: "fault", text: "on-fault", pattern: "hatch" },
};

function paintRole(
  context: Context,
  scene: Scene,
  span: RoleSpan,
  top: number,
  height: number,
): void {
  const { colours, bars, ...patterns } = scene.theme;
  const { gutter, width } = scene.layout;
  const paused = span.role >= Role.paused;
  const look = looks[paused ? span.role - Role.paused : span.role]!;
  const left = Math.max(gutter - 2, xOf(scene, span.from));
  const right = Math.min(width + 2, xOf(scene, span.to));
  const shown = Math.max(right - left, 1);
  if (look.fill === null) {
    context.fillStyle = colours.down;
    context.fillRect(left, top + height / 2 - 1, shown, 2);
  } else {
    context.fillStyle = colours[look.fill];
    context.fillRect(left, top, shown, height);
    for (const pattern of [
      look.pattern === null ? null : patterns[look.pattern],
      paused ? bars : null,
    ]) {
      if (pattern === null || shown < 3) continue;
      context.fillStyle = pattern;
      context.fillRect(left, top, shown, height);
    }
    // Where the next one begins.
    if (shown > 4) {
      context.fillStyle = colours.background;
      context.fillRect(right - 1, top, 1, height);
    }
  }
  if (shown < 22) return;
  const role = roleText(span.role);
  const view = `view ${span.view}`;
  const whole = span.role === Role.down ? role : `${role} · ${view}`;
  const text = [whole, role, view, `${span.view}`].find(
    (each) => widthOf(context, each) + 14 <= shown,
  );
  if (text === undefined || (span.role === Role.down && text !== role)) return;
  scene.labels.push({
    text,
    left: left + 7,
    y: top + height / 2,
    colour: look.text,
    ground: look.fill ?? "background",
    font: "normal",
  });
}

function paintCuts(context: Context, scene: Scene, lane: Lane, member: Member): void {
  const { colours } = scene.theme;
  const { gutter, width, marksHeight } = scene.layout;
  const height = marksHeight - 2;
  for (const { from, to, text } of member.cuts) {
    if (to < scene.window.from || from > scene.window.to) continue;
    const left = Math.max(gutter - 2, xOf(scene, from));
    const right = Math.min(width + 2, xOf(scene, to));
    context.fillStyle = colours.cut;
    context.fillRect(left, lane.top, Math.max(1, right - left), height);
    context.fillStyle = colours.fault;
    context.fillRect(left, lane.top + height - 1, Math.max(1, right - left), 1);
    if (widthOf(context, text) + 12 > right - left) continue;
    context.fillText(text, left + 6, lane.top + height / 2 + 0.5);
  }
}

function paintLog(context: Context, scene: Scene, lane: Lane, ops: OpRange): void {
  const { model, window, layout, theme } = scene;
  const { at, op, commit } = model.data.states[lane.end]!;
  const top = lane.top + layout.marksHeight + layout.bandHeight + 3;
  const height = layout.logHeight - 4;
  const yOf = (value: number): number =>
    top + height - (height * (Math.max(value, ops.least) - ops.least)) / (ops.most - ops.least);
  const first = Math.max(0, rowAt(at, window.from));
  const base = top + height;
  const head = new Path2D();
  const executed = new Path2D();
  let x = Math.max(layout.gutter - 2, xOf(scene, at[first] ?? 0));
  head.moveTo(x, yOf(op[first] ?? 0));
  executed.moveTo(x, base);
  let labelled = x;
  for (let row = first; row < at.length && at[row]! <= window.to; row += 1) {
    const left = Math.max(x, xOf(scene, at[row]!));
    const next = Math.min(layout.width + 2, xOf(scene, at[row + 1] ?? model.data.endUs));
    if (row > first && commit[row]! > commit[row - 1]! && next - left > 24 && left >= labelled) {
      const y = yOf(commit[row]!) + 9;
      const text = `${commit[row]}`;
      if (y + 7 < base) {
        scene.labels.push({
          text,
          left: left + 4,
          y,
          colour: "text",
          ground: "log",
          font: "small",
        });
      }
      labelled = left + 26;
    }
    // Steps that share a pixel are one.
    if (next - x < 0.4 && row + 1 < at.length) continue;
    head.lineTo(left, yOf(op[row]!));
    head.lineTo(next, yOf(op[row]!));
    executed.lineTo(left, yOf(commit[row]!));
    executed.lineTo(next, yOf(commit[row]!));
    x = next;
  }
  executed.lineTo(x, base);
  context.fillStyle = theme.colours.log;
  context.fill(executed);
  context.strokeStyle = theme.colours["log-line"];
  context.lineWidth = 1;
  context.stroke(head);
}

function paintCheckpoints(
  context: Context,
  scene: Scene,
  items: readonly Item[],
  bottom: number,
): void {
  const { checkpoint, background } = scene.theme.colours;
  const size = 5;
  for (const item of items) {
    if (item.kind !== "checkpoint") continue;
    const x = xOf(scene, item.at);
    const y = bottom - size;
    context.fillStyle = checkpoint;
    context.strokeStyle = background;
    context.beginPath();
    context.moveTo(x - size, y);
    context.lineTo(x, y - size);
    context.lineTo(x + size, y);
    context.lineTo(x, y + size);
    context.closePath();
    context.fill();
    context.stroke();
    const target = { type: "item", item } as const;
    scene.places.push({ target, left: x - size, right: x + size, top: y - size, bottom: y + size });
  }
}
