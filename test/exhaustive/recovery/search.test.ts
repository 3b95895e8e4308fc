/** A sample of the search over recoveries finds nothing. With any fix taken out, the search soon stops at the fault. */
import { expect, test } from "vitest";
import { promiseCanaries } from "../../simulator/canaries/promises.ts";
import { Disk } from "./disk.ts";
import { firstBoot } from "./machine.ts";
import { fullBounds, newMachine, sampleBounds, searchRecovery } from "./search.ts";

test("no history of the sample breaks a rule", () => {
  const { failure, toolImages, completeImages, exceptions } = searchRecovery(sampleBounds);
  expect(failure).toBeNull();
  expect(Math.min(completeImages, toolImages - completeImages)).toBeGreaterThan(50);
  // The exception of docs/safety.md must not grow unseen.
  expect(exceptions).toEqual({
    member: { identical: 6, alike: 5, distinct: 2, warned: 0 },
    single: { identical: 44, alike: 1, distinct: 26, warned: 27 },
  });
});

test.each([
  ["ack-before-header", "it has acknowledged op 2 of view 0, but it ends its log at op 1"],
  ["header-beside-prepare", "its head is uncertain without damage"],
  ["bad-slot-is-torn", "and a second start uncertain head 1"],
  ["truncated-is-head", "it has acknowledged op 2 of view 3, but it ends its log at op 1"],
  ["higher-view-wins", "it has acknowledged op 2 of view 0, but it nacks the op"],
  ["stop-records-nothing", "it has acknowledged op 2 of view 1, but it ends its log at op 1"],
  ["report-stale-header", "it reports op 2 of view 0 in the log of view 3, which lacks it"],
])("the search finds %s", (name, finding) => {
  const canary = promiseCanaries.find((each) => each.name === name)!;
  expect(searchRecovery(fullBounds, { canary }).failure?.split("\n")[0]).toContain(finding);
});

test("snapshots reach the same states as replaying every history from its start", () => {
  // Two header sectors are written at once here, which leaves some objects to callbacks alone.
  const scope = {
    ...sampleBounds.find((one) => one.replicas > 1 && one.start.head > 0)!,
    tools: false,
  };
  const disk = new Disk(scope);
  const keys = new Set<string>();
  const visit = (path: readonly number[]): void => {
    const machine = newMachine(firstBoot(disk));
    for (const index of path) {
      machine.moves()[index]![1]();
      machine.acknowledge();
    }
    if (keys.has(machine.key)) return;
    keys.add(machine.key);
    for (const index of machine.moves().keys()) visit([...path, index]);
  };
  visit([]);
  expect(searchRecovery([scope]).states).toBe(keys.size);
});
