// @module-tag nightly
/** Runs tight-growth.mjs over a real XFS, where this user may mount one. */
import { test } from "vitest";
import { needs } from "../support/systems.ts";
import { expectProgramPasses } from "./run-program.ts";

test("on XFS, growth needs room for the added part only", needs("loopDevices"), (context) => {
  expectProgramPasses(context, "tight-growth.mjs");
});
