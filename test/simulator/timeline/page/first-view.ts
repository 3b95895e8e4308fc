/**
 * The range that the page shows when it opens. For a failed seed, that is the end and what led to it. For other seeds
 * it is everything, or the part before a long idle period.
 */
import type { Item, Model } from "./model.ts";
import { type Window, whole } from "./window.ts";

/** This many moments before the failure are in view. */
const momentsShown = 40;

/** And at least so much time. Microseconds. */
const leastUs = 2000;

const telling: readonly Item["kind"][] = ["fault", "life", "role", "client"];

export function firstWindow({ data, items }: Model): Window {
  const { endUs, failure, healedUs, nightUntilUs } = data;
  if (failure === null) {
    const isNightLong = healedUs !== null && nightUntilUs - healedUs > endUs / 2;
    return whole(isNightLong ? healedUs : endUs);
  }
  const moments = items.filter(({ kind }) => telling.includes(kind));
  const first = moments.at(-momentsShown)?.at ?? 0;
  const length = Math.max(leastUs, endUs - first);
  // The end is not at the edge: what is written there has room.
  return { from: endUs - length * 1.02, to: endUs + length * 0.05 };
}
