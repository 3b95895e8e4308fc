/** Colours and patterns of the canvas. Colours are those of the style sheet, which knows the reader's setting. */

const names = [
  "background",
  "surface",
  "text",
  "muted",
  "line",
  "strong-line",
  "primary",
  "on-primary",
  "follower",
  "on-follower",
  "standby",
  "change",
  "on-change",
  "opening",
  "down",
  "fault",
  "on-fault",
  "cut",
  "log",
  "log-line",
  "checkpoint",
  "request",
  "on-request",
  "message-client",
  "message-log",
  "message-view",
  "message-repair",
  "message-beat",
  "accent",
] as const;

export type ColourName = (typeof names)[number];

export interface Theme {
  readonly colours: Readonly<Record<ColourName, string>>;
  /** Told apart without colours. */
  readonly hatch: CanvasPattern;
  readonly dots: CanvasPattern;
  readonly bars: CanvasPattern;
}

export const fonts = {
  normal: "12px system-ui, sans-serif",
  small: "11px system-ui, sans-serif",
  strong: "600 13px system-ui, sans-serif",
} as const;

export function readTheme(element: Element, context: CanvasRenderingContext2D): Theme {
  const style = getComputedStyle(element);
  const entries = names.map((name) => [name, style.getPropertyValue(`--${name}`).trim()]);
  const colours = Object.fromEntries(entries) as Record<ColourName, string>;
  const pattern = (size: number, draw: (tile: CanvasRenderingContext2D) => void): CanvasPattern => {
    const canvas = document.createElement("canvas");
    canvas.width = size;
    canvas.height = size;
    const tile = canvas.getContext("2d")!;
    tile.strokeStyle = colours.text;
    tile.fillStyle = colours.text;
    draw(tile);
    return context.createPattern(canvas, "repeat")!;
  };
  return {
    colours,
    hatch: pattern(8, (tile) => {
      tile.globalAlpha = 0.28;
      tile.lineWidth = 1.5;
      tile.beginPath();
      for (const shift of [-8, 0, 8]) {
        tile.moveTo(shift - 1, 9);
        tile.lineTo(shift + 9, -1);
      }
      tile.stroke();
    }),
    dots: pattern(6, (tile) => {
      tile.globalAlpha = 0.35;
      tile.fillRect(1, 1, 1.5, 1.5);
      tile.fillRect(4, 4, 1.5, 1.5);
    }),
    bars: pattern(6, (tile) => {
      tile.globalAlpha = 0.45;
      tile.fillRect(0, 0, 2, 6);
    }),
  };
}
