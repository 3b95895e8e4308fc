// @module-tag nightly
/** Runs lost-volume.mjs over a real ext4, where this user may mount one. */
import { test } from "vitest";
import { needs } from "../support/systems.ts";
import { expectProgramPasses } from "./run-program.ts";

test("a volume that turns read-only or vanishes is named", needs("loopDevices"), (context) => {
  expectProgramPasses(context, "lost-volume.mjs");
});
