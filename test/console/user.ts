/** What a user does in the console. Each action waits for a condition, and never for a time. */
import { readFileSync } from "node:fs";
import type { Browser, Page } from "playwright-core";
import { expect } from "vitest";
import { settled } from "./chromium.ts";

const hangMs = 120_000;

/** @param faults - Gets each error of a script or of the CSP, and each request that writes or leaves this machine. */
export async function openTab(browser: Browser, faults: string[]): Promise<Page> {
  const page = await browser.newPage({ timezoneId: "America/Los_Angeles" });
  page.setDefaultTimeout(hangMs);
  page.on("pageerror", (error) => faults.push(error.message));
  page.on("console", (message) => {
    if (message.type() === "error" && !message.text().startsWith("Failed to load resource"))
      faults.push(message.text());
  });
  page.on("request", (request) => {
    if (request.method() !== "GET" || !request.url().startsWith("http://127.0.0.1:"))
      faults.push(request.url());
  });
  return page;
}

export function userOf(tab: () => Page) {
  const textOf = async (selector: string) => (await tab().innerText(selector)).replace(/\s+/g, " ");

  /** The text of the finished page. */
  async function shown(): Promise<string> {
    await settled(tab());
    return textOf("main");
  }

  /** For what the console does by itself. */
  const untilShown = (text: string | RegExp, within = "main") =>
    expect.poll(() => textOf(within), { timeout: hangMs, interval: 100 }).toMatch(text);

  const press = (name: string) => tab().getByRole("button", { name }).first().press("Enter");

  async function follow(name: string): Promise<string> {
    await tab().getByRole("link", { name, exact: true }).first().press("Enter");
    return shown();
  }

  async function search(text: string): Promise<string> {
    const { keyboard } = tab();
    await keyboard.press("/");
    await keyboard.insertText(text);
    await keyboard.press("Enter");
    return shown();
  }

  async function download(button = "Download CSV"): Promise<string> {
    const [file] = await Promise.all([tab().waitForEvent("download"), press(button)]);
    return readFileSync(await file.path(), "utf8");
  }

  return { shown, untilShown, press, follow, search, download };
}

/** A user who goes to the places of one gateway, and checks the figures there. */
export function visitorOf(tab: () => Page, gateway: () => string) {
  const { shown } = userOf(tab);

  async function open(place: string, origin = gateway()): Promise<string> {
    await tab().goto(`${origin}/#/${place}`);
    return shown();
  }

  async function look(width: number, colorScheme: "light" | "dark"): Promise<void> {
    await tab().setViewportSize({ width, height: 800 });
    await tab().emulateMedia({ colorScheme });
  }

  const figureLinks = (within: string) =>
    tab().evaluate<[place: string, figure: string][]>(
      `[...document.querySelectorAll("${within} td.number a")].map((a) => [a.hash.slice(2), a.text])`,
    );

  /** The page repeats the figure, and its entries add up to it. */
  async function expectBehind(place: string, figure: string): Promise<void> {
    expect(/(\S+) USD Date .*Total (.*)/.exec(await open(place))?.slice(1), place).toEqual([
      figure,
      figure,
    ]);
  }

  return { open, look, figureLinks, expectBehind };
}
