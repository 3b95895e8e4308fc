// @module-tag quick
import { expect, test } from "vitest";
import { platform, platformRules } from "./platform.ts";

test("systems without Direct I/O run through the page cache by default", () => {
  expect(platformRules("darwin", undefined)).toEqual({
    directIo: false,
    syncsFolders: true,
    hidesFlushErrors: true,
    openFilesKeepNames: false,
    copyChecksSpace: false,
    overcommits: true,
    discardZeroes: false,
    posixShell: true,
    stopsBySignal: true,
  });
  expect(platformRules("win32", 0x200_0000)).toEqual({
    directIo: false,
    syncsFolders: false,
    hidesFlushErrors: false,
    openFilesKeepNames: true,
    copyChecksSpace: true,
    overcommits: false,
    discardZeroes: false,
    posixShell: false,
    stopsBySignal: false,
  });
  expect(platformRules("linux", 0x4000).directIo).toBe(true);
  expect(platform.directIo).toBe(process.platform === "linux");
});
