/** Finds the item under the pointer. Among overlapping items it is the last one painted, which is on top. */
import { type Scene, type Target, timeAt } from "./scene.ts";

/** Fingers and mice are not exact. Pixels. */
const slack = 4;

export function targetAt(scene: Scene, x: number, y: number): Target | null {
  const { layout, places, scrollY } = scene;
  if (y < layout.top || x < layout.gutter) return null;
  const laneY = y - layout.top + scrollY;
  for (let at = places.length - 1; at >= 0; at -= 1) {
    const { target, left, top, right, bottom, line } = places[at]!;
    if (x < left - slack || x > right + slack) continue;
    if (laneY < top - slack || laneY > bottom + slack) continue;
    if (line === undefined || distance({ left, top, right, bottom }, line, x, laneY) <= slack) {
      return target;
    }
  }
  const lane = layout.lanes.find(({ top, height }) => laneY >= top && laneY < top + height);
  const time = timeAt(scene, x);
  if (lane === undefined || time < 0 || time > scene.model.data.endUs) return null;
  return { type: "time", end: lane.end };
}

interface Box {
  readonly left: number;
  readonly top: number;
  readonly right: number;
  readonly bottom: number;
}

/** From a point to the line between two corners of a box. */
function distance(
  { left, top, right, bottom }: Box,
  line: "down" | "up",
  x: number,
  y: number,
): number {
  const [startY, endY] = line === "down" ? [top, bottom] : [bottom, top];
  const [dx, dy] = [right - left, endY - startY];
  const length = dx * dx + dy * dy;
  const share = length === 0 ? 0 : ((x - left) * dx + (y - startY) * dy) / length;
  const along = Math.min(1, Math.max(0, share));
  return Math.hypot(x - left - along * dx, y - startY - along * dy);
}
