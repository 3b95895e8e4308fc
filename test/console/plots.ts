/** Reads what a chart has drawn from the pixels of its canvas, in the light colours. */
import type { Page } from "playwright-core";

/** For each column of pixels that has the series' colour: the first and the last row with it. */
function marksOf(page: Page, series: number): Promise<[x: number, top: number, bottom: number][]> {
  return page.evaluate(`(() => {
    const canvas = document.querySelector(".plot canvas");
    const { data, width, height } = canvas.getContext("2d").getImageData(0, 0, canvas.width, canvas.height);
    const colour = getComputedStyle(canvas).getPropertyValue("--series-${series}").match(/\\w\\w/g).map((hex) => parseInt(hex, 16));
    const isMark = (at) => data[at + 3] > 160 && colour.every((part, index) => Math.abs(data[at + index] - part) < 8);
    const rows = [...Array(height).keys()];
    return [...Array(width).keys()].flatMap((x) => {
      const marked = rows.filter((y) => isMark(4 * (y * width + x)));
      return marked.length === 0 ? [] : [[x, marked[0], marked.at(-1)]];
    });
  })()`);
}

/** The middle and the height of each bar, from the left. */
export async function barsOf(page: Page, series: number): Promise<{ x: number; height: number }[]> {
  const bars: (typeof marks)[] = [];
  const marks = await marksOf(page, series);
  for (const [at, mark] of marks.entries()) {
    if (marks[at - 1]?.[0] !== mark[0] - 1) bars.push([]);
    bars.at(-1)!.push(mark);
  }
  return bars
    .map((bar) => bar[bar.length >> 1]!)
    .map(([x, top, bottom]) => ({ x, height: bottom - top + 1 }));
}

/** The line at these shares of its length. Heights are from an arbitrary base. */
export async function lineAt(
  page: Page,
  shares: readonly number[],
): Promise<{ x: number; height: number }[]> {
  const marks = await marksOf(page, 0);
  const [left, right] = [marks[0]![0], marks.at(-1)![0]];
  return shares
    .map((share) => marks.find(([x]) => x >= left + share * (right - left))!)
    .map(([x, top]) => ({ x, height: -top }));
}

export async function captionAt(page: Page, x: number): Promise<string> {
  const box = (await page.locator(".plot canvas").boundingBox())!;
  await page.mouse.move(box.x + x, box.y + 80);
  return page.evaluate(
    `new Promise(requestAnimationFrame).then(() => document.querySelector("figcaption").innerText.replace(/\\s+/g, " "))`,
  );
}
