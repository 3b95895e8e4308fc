// @module-tag quick
import { expect, test } from "vitest";
import { Rules } from "../../protocol/books/rules.ts";
import { NameTypes } from "./name-types.ts";

test("each name has the type of its rule, also once there are too many states to keep", () => {
  const spelled = Array.from({ length: 30 }, (_, at) => `n${at}`);
  const rules = new Rules({
    zone: "UTC",
    currencies: { USD: 2 },
    accounts: {
      "*": { type: "equity" },
      "n1:*": { type: "asset" },
      "n1:n2": { type: "income" },
      "*:*:n3": { type: "expense" },
      "n1:*:n4": { type: "income" },
      ...Object.fromEntries(spelled.map((part) => [`n5:${part}`, { type: "liability" }] as const)),
    },
  });
  const parts = ["7", "n", "n1x", "é", ...spelled];
  const longer = (names: string[]) => names.flatMap((name) => parts.map((end) => `${name}:${end}`));
  const names = [...longer(longer(parts)), ...longer(parts), ...parts];
  for (const some of [names, names.toReversed(), names.filter((name) => name.startsWith("n1"))]) {
    const types = new NameTypes(rules);
    expect(some.filter((name) => types.of(name) !== rules.of(name)!.type)).toEqual([]);
  }
});
