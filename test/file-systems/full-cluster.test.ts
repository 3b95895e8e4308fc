// @module-tag nightly
/** Runs full-cluster.mjs over real ext4 file systems, where this user may mount them. */
import { test } from "vitest";
import { needs } from "../support/systems.ts";
import { expectProgramPasses } from "./run-program.ts";

test(
  "three replicas serve and lose nothing while their disks fill",
  needs("loopDevices"),
  (context) => {
    expectProgramPasses(context, "full-cluster.mjs");
  },
);
