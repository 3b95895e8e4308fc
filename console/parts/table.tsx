/** Tables show one page at a time, and the URL holds its cursor. So no list grows with the books. */
import type { ComponentChildren as Children } from "preact";
import { changed, here } from "../place.ts";

export const pageRows = 50;

/** The classes are `number` for figures, `tight` for short text, and `wide` for what a phone leaves out. */
export type Column<T> = readonly [title: string, cell: (row: T) => Children, classes?: string];

export function Scroller({ children }: { children: Children }) {
  return (
    // biome-ignore lint/a11y/noNoninteractiveTabindex: the keyboard must be able to scroll a wide table.
    <div class="scroller" tabIndex={0}>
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

export function Pager({ next }: { next: string | undefined }) {
  const { after } = here().fields;
  if (!after && !next) return null;
  return (
    <nav class="pager" aria-label="Pages">
      <span>{next ? "The list continues." : "End of the list."}</span>
      {after && (
        <a class="button" href={changed({})}>
          First page
        </a>
      )}
      {next && (
        <a class="button" href={changed({ after: next })}>
          Next page
        </a>
      )}
    </nav>
  );
}
