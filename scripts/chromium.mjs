// Installs Debian's Chromium, for test/console/browser.test.ts. Does nothing if it is on the PATH.
// Unlike the other programs of the tests it cannot just be unpacked: it needs many libraries, and fonts.
import { spawnSync } from "node:child_process";

const available = () => spawnSync("chromium", ["--version"]).status === 0;
const apt = (...args) =>
  spawnSync("apt-get", ["-qy", "-o", "DPkg::Lock::Timeout=120", ...args], {
    env: { ...process.env, DEBIAN_FRONTEND: "noninteractive" },
    stdio: ["ignore", "ignore", "inherit"],
  }).status === 0;
const install = () =>
  apt("update") && apt("install", "--no-install-recommends", "chromium", "fonts-liberation");

if (!available() && !(install() && available())) {
  console.error("pacioli: Chromium cannot be installed, which needs root; put it on the PATH.");
  process.exitCode = 1;
}
