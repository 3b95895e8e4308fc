/**
 * The console's only way out: GET requests to the gateway that served it. Paths are relative, so a proxy may add a
 * prefix. The token lives as long as the tab, and never enters a URL.
 */
export type * from "../src/books/types.ts";
export type { AccountType } from "../src/protocol/books/account-types.ts";
export type { Chart } from "../src/protocol/books/chart.ts";
export type * from "../src/protocol/books/values.ts";

export type Query = Readonly<
  Record<string, string | number | boolean | readonly string[] | undefined>
>;
export type Get = <T>(path: string, query?: Query) => Promise<T>;

export interface Page<T> {
  items: T[];
  next?: string | undefined;
}

export class Problem extends Error {
  /** @param status - 0 if the gateway did not answer. */
  constructor(
    readonly status: number,
    detail: string,
  ) {
    super(detail);
  }
}

/** The same request may succeed later. */
export const isOutage = (error: unknown): boolean =>
  error instanceof Problem && [0, 429, 502, 503, 504].includes(error.status);

function unanswered(): never {
  throw new Problem(0, "check your connection, and that the gateway is running");
}

const tokenItem = "pacioli-token";

export const session = {
  token: () => sessionStorage.getItem(tokenItem),
  begin: (token: string) => sessionStorage.setItem(tokenItem, token),
  end: () => sessionStorage.removeItem(tokenItem),
  /** The gateway wants a token, or another one. */
  onRefused: (): void => {},
};

export function withQuery(path: string, query: Query): string {
  const fields = Object.entries(query)
    .flatMap(([name, values]) => [values].flat().map((value) => [name, value] as const))
    .filter(([, value]) => value !== undefined && value !== "")
    .map(([name, value]) => `${name}=${encodeURIComponent(value!).replaceAll("%3A", ":")}`);
  return fields.length === 0 ? path : `${path}?${fields.join("&")}`;
}

async function request(path: string, query: Query, signal: AbortSignal | null): Promise<Response> {
  // The browser would resolve such a part, and ask for something else.
  if (/\/\.{0,2}(\/|$)/.test(path)) throw new Problem(400, 'no URL can name "", "." or ".."');
  const token = session.token();
  const headers = token === null ? {} : { authorization: `Bearer ${token}` };
  const response = await fetch(withQuery(path, query), {
    headers,
    signal,
    cache: "no-store",
  }).catch(unanswered);
  if (response.ok) return response;
  if (response.status === 401 && token === session.token()) session.onRefused();
  const problem: { detail?: string } = await response.json().catch(() => ({}));
  throw new Problem(response.status, problem.detail ?? `the status was ${response.status}`);
}

export function getter(signal: AbortSignal): Get {
  return async (path, query = {}) => (await request(path, query, signal)).json().catch(unanswered);
}

/** A link could not carry the token. A download that breaks off rejects, and saves nothing. */
export async function downloadCsv(name: string, path: string, query: Query): Promise<void> {
  const response = await request(path, { ...query, format: "csv" }, null);
  const link = document.createElement("a");
  link.href = URL.createObjectURL(await response.blob());
  link.download = `${name}.csv`;
  link.click();
  setTimeout(() => URL.revokeObjectURL(link.href), 60_000);
}
