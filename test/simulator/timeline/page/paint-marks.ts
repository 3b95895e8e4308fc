/**
 * Faults and other moments, as marks with a shape for each sort of fault. Marks that would cover each other become one
 * with their number.
 */
import type { Lane } from "./layout.ts";
import type { Item } from "./model.ts";
import { type Scene, xOf } from "./scene.ts";

type Context = CanvasRenderingContext2D;

/** Marks are so far apart at least. */
const markWidth = 16;

const radius = 7;

/** Lines of a shape: corners from −1 to 1, and gaps between lines. */
type Shape = readonly (readonly (readonly [number, number])[])[];

const cross: Shape = [
  [
    [-0.5, -0.5],
    [0.5, 0.5],
  ],
  [
    [0.5, -0.5],
    [-0.5, 0.5],
  ],
];
const bolt: Shape = [
  [
    [0.25, -0.7],
    [-0.35, 0.1],
    [0.3, 0],
    [-0.2, 0.7],
  ],
];
const pause: Shape = [
  [
    [-0.25, -0.5],
    [-0.25, 0.5],
  ],
  [
    [0.25, -0.5],
    [0.25, 0.5],
  ],
];
const clock: Shape = [
  [
    [0, -0.6],
    [0, 0.05],
    [0.45, 0.3],
  ],
];
const split: Shape = [
  [
    [-0.7, 0],
    [-0.25, 0],
  ],
  [
    [0.25, 0],
    [0.7, 0],
  ],
  [
    [0, -0.6],
    [0, 0.6],
  ],
];
const disk: Shape = [
  [
    [-0.5, -0.35],
    [0.5, -0.35],
  ],
  [
    [-0.5, 0.05],
    [0.5, 0.05],
  ],
  [
    [-0.5, 0.45],
    [0.1, 0.45],
  ],
];

/** No fault, and looked for. */
const found: Shape = [
  [
    [-0.45, 0],
    [-0.1, 0.4],
    [0.5, -0.4],
  ],
];

/** By words in the names of faults; disks have the most. */
const shapes: readonly (readonly [RegExp, Shape])[] = [
  [/power|outage/, bolt],
  [/partition|link|cut off|held back|connection/, split],
  [/kill|relapse/, cross],
  [/pause/, pause],
  [/clock/, clock],
  [/./, disk],
];

function isFault({ kind, name }: Item): boolean {
  return kind === "fault" || name === "gave up";
}

function shapeOf(name: string): Shape {
  return shapes.find(([words]) => words.test(name))![1];
}

/** Marks above a lane: faults, and for the cluster whatever there is. */
export function paintMarks(
  context: Context,
  scene: Scene,
  lane: Lane,
  items: readonly Item[],
): void {
  const searching = scene.query.length > 0;
  // The phases stand above those of the cluster.
  const middle = lane.top + radius + (lane.end < 0 ? 25 : 1);
  let group: Item[] = [];
  let left = 0;
  const close = (): void => {
    if (group.length > 0) paintGroup(context, scene, group, left, middle);
  };
  for (const item of items) {
    // During a search, every match has a mark.
    if (!isFault(item) && !searching) continue;
    const x = xOf(scene, item.at);
    if (group.length > 0 && x - left < markWidth) {
      group.push(item);
      continue;
    }
    close();
    group = [item];
    left = x;
  }
  close();
}

function paintGroup(
  context: Context,
  scene: Scene,
  items: readonly Item[],
  x: number,
  y: number,
): void {
  const { colours } = scene.theme;
  const text = items.length === 1 ? "" : items.length > 99 ? "99+" : `${items.length}`;
  const half = radius + Math.max(0, text.length - 1) * 3;
  const faulty = items.some(isFault);
  const ink = faulty ? colours["on-fault"] : colours.background;
  context.fillStyle = faulty ? colours.fault : colours.accent;
  context.strokeStyle = colours.background;
  context.lineWidth = 1.5;
  context.beginPath();
  context.roundRect(x - half, y - radius, 2 * half, 2 * radius, radius);
  context.stroke();
  context.fill();
  if (text === "") {
    const shape = faulty ? shapeOf(items[0]!.name) : found;
    context.strokeStyle = ink;
    context.beginPath();
    for (const line of shape) {
      line.forEach(([dx, dy], at) => {
        if (at === 0) context.moveTo(x + dx * radius, y + dy * radius);
        else context.lineTo(x + dx * radius, y + dy * radius);
      });
    }
    context.stroke();
  } else {
    context.fillStyle = ink;
    context.textAlign = "center";
    context.fillText(text, x, y + 0.5);
    context.textAlign = "left";
  }
  const target =
    items.length === 1
      ? ({ type: "item", item: items[0]! } as const)
      : ({ type: "items", items } as const);
  scene.places.push({
    target,
    left: x - half,
    right: x + half,
    top: y - radius,
    bottom: y + radius,
  });
}
