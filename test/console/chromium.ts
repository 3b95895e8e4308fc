/** Chromium from the PATH (scripts/download.mjs installs it), for the console's test and benchmark. */
import { existsSync } from "node:fs";
import { delimiter, join } from "node:path";
import { type Browser, chromium, type Page } from "playwright-core";

export function launchChromium(): Promise<Browser> {
  const places = (process.env["PATH"] ?? "").split(delimiter);
  const executablePath = places.map((folder) => join(folder, "chromium")).find(existsSync);
  if (executablePath === undefined)
    throw new Error("run 'node scripts/download.mjs chromium' first");
  return chromium.launch({
    executablePath,
    args: [
      "--disable-gpu",
      "--disable-quic",
      "--no-first-run",
      "--disable-background-networking",
      "--disable-component-update",
      "--disable-sync",
      // It reaches nothing but this machine.
      "--no-proxy-server",
      "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1",
    ],
  });
}

/** Waits until the page of the present URL is drawn, and no part of it is loading. */
export async function settled(page: Page): Promise<void> {
  await page.evaluate(`new Promise((resolve) => {
    const check = () => {
      const shown = document.querySelector(".page")?.dataset.place === location.hash;
      const loading = document.querySelector(".pending, .plot:empty");
      if ((shown && !loading) || document.querySelector(".alone")) resolve();
      else setTimeout(check, 20);
    };
    check();
  })`);
}
