/** Tables show one page at a time, and the URL holds its cursor. So no list grows with the books. */
import type { ComponentChildren as Children } from "preact";
import { changed, here } from "../place.ts";

export const pageRows = 50;

/** The classes are `number` for figures, `tight` for short text, and `wide` for what a phone leaves out. */
export type Column<T> = readonly [title: string, cell: (row: T) => Children, classes?: string];

/** To a browser, a figure is in view although the sticky names or headings of a report cover it. */
function uncover({ target, currentTarget }: FocusEvent): void {
  const scroller = currentTarget as HTMLElement;
  const corner = scroller.querySelector<HTMLElement>(".tree thead th");
  if (!corner || !(target instanceof Element && target.matches("a:focus-visible"))) return;
  const left = target.closest("td") ? corner.offsetWidth : 0;
  scroller.style.scrollPadding = `${corner.offsetHeight}px 0 0 ${left}px`;
  target.closest("td, th")?.scrollIntoView({ block: "nearest", inline: "nearest" });
}

export function Scroller({ children }: { children: Children }) {
  return (
    // biome-ignore lint/a11y/noNoninteractiveTabindex: the keyboard must be able to scroll a wide table.
    <div class="scroller" tabIndex={0} onFocusIn={uncover}>
      {children}
    </div>
  );
}

export function Table<T>(props: {
  rows: readonly T[];
  columns: readonly Column<T>[];
  empty?: Children;
  foot?: Children;
}) {
  if (props.rows.length === 0) return <>{props.empty}</>;
  return (
    <Scroller>
      <table>
        <thead>
          <tr>
            {props.columns.map(([title, , classes]) => (
              <th key={title} scope="col" class={classes}>
                {title}
              </th>
            ))}
          </tr>
        </thead>
        <tbody>
          {props.rows.map((row, index) => (
            <tr key={index}>
              {props.columns.map(([title, cell, classes]) => (
                <td key={title} class={classes}>
                  {cell(row)}
                </td>
              ))}
            </tr>
          ))}
        </tbody>
        {props.foot && <tfoot>{props.foot}</tfoot>}
      </table>
    </Scroller>
  );
}

/** A cursor leads only forwards, so the tab remembers the one before each. */
const cursorsBefore = new Map<string, string | undefined>();

/**
 * The links stand at both ends of the list, so that the keyboard need not pass every row.
 * @param at - The moment of the list, for what the next page shows beside its rows.
 */
export function Paged(props: {
  next: string | undefined;
  at?: string | undefined;
  children: Children;
}) {
  const { next, at, children } = props;
  const { after } = here().fields;
  if (next) cursorsBefore.set(next, after);
  const links = Object.entries({
    "First page": after && changed({}),
    "Previous page":
      after && cursorsBefore.has(after) && changed({ after: cursorsBefore.get(after), at }),
    "Next page": next && changed({ after: next, at }),
  }).filter(([, href]) => href);
  const pager = (label: string, text: string) =>
    links.length > 0 && (
      <nav class="pager" aria-label={label}>
        <span>{text}</span>
        {links.map(([title, href]) => (
          <a key={title} class="button" href={String(href)}>
            {title}
          </a>
        ))}
      </nav>
    );
  return (
    <>
      {pager("Pages, above the list", "")}
      {children}
      {pager("Pages", next ? "The list continues." : "End of the list.")}
    </>
  );
}
