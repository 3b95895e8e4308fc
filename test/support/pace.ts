/** For tests that count requests. A slow machine looks like a distant cluster, to which the client sends more of them. */
import { onTestFinished, vi } from "vitest";
import { Pace } from "../../src/client/pace.ts";

/** Until the test ends, no client sends a request early to save a round trip. */
export function preventOverlap(): void {
  const pace = vi.spyOn(Pace.prototype, "nextAtMs", "get");
  pace.mockReturnValue(Number.POSITIVE_INFINITY);
  onTestFinished(() => pace.mockRestore());
}
