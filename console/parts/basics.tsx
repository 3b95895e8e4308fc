/** The frames of every page, with its loading, empty and failed states. */
import type { ComponentChildren as Children } from "preact";
import { useLayoutEffect, useState } from "preact/hooks";
import { unitsOf } from "../amounts.ts";
import { downloadCsv, type Money, Problem, type Query, type Tags } from "../api.ts";
import type { Book } from "../book.ts";
import type { Load } from "../load.ts";
import { link } from "../place.ts";
import { silence } from "../watch.ts";

export const capital = (text: string): string => text.charAt(0).toUpperCase() + text.slice(1);

export function Heading(props: { title: string; about?: Children; children?: Children }) {
  useLayoutEffect(() => {
    document.title = `${props.title} · Pacioli`;
  }, [props.title]);
  return (
    <div class="heading">
      <div>
        <h1>
          <bdi>{props.title}</bdi>
        </h1>
        {props.about && <p>{props.about}</p>}
      </div>
      {props.children && <div class="actions">{props.children}</div>}
    </div>
  );
}

export function Card(props: { title?: string; aside?: Children; children: Children }) {
  return (
    <section class="card">
      {props.title && (
        <header>
          <h2>{props.title}</h2>
          {props.aside}
        </header>
      )}
      {props.children}
    </section>
  );
}

export function Empty({ title, children }: { title: string; children?: Children }) {
  return (
    <div class="notice">
      <strong>{title}</strong>
      {children && <p>{children}</p>}
    </div>
  );
}

const failures: Readonly<Record<number, string>> = {
  0: "The gateway does not answer",
  403: "Your token may not read this",
  404: "Not found",
  429: "The gateway is busy",
  503: "The ledger is unavailable",
};

/** The console cannot change the chart, so it does not pass on that advice. */
const messageOf = (error: unknown): string =>
  (error instanceof Error ? error.message : String(error)).replace(
    /add it or a pattern with PUT chart$/,
    "check the spelling",
  );

export function Failure({ error, retry }: Load<unknown>) {
  return (
    <div class="notice failure" role="alert">
      <strong>
        {(error instanceof Problem && failures[error.status]) || "This cannot be shown"}
      </strong>
      <p>{capital(messageOf(error))}</p>
      {error === silence ? (
        <Pending />
      ) : (
        <button type="button" onClick={retry}>
          Try again
        </button>
      )}
    </div>
  );
}

export const Pending = () => <span class="pending" role="img" aria-label="Loading" />;

export function Loaded<T>({ load, children }: { load: Load<T>; children: (value: T) => Children }) {
  if ("error" in load) return <Failure {...load} />;
  if ("value" in load) return <>{children(load.value as T)}</>;
  return (
    <div class="loading" aria-busy="true">
      <Pending />
      <Pending />
      <Pending />
    </div>
  );
}

export function Stat(props: {
  label: string;
  figure: string | undefined;
  unit?: string;
  href?: string;
}) {
  const Tag = props.href ? "a" : "div";
  return (
    <Tag class="card stat" {...(props.href && { href: props.href })}>
      <span>{props.label}</span>
      <strong>
        {props.figure === undefined ? (
          <Pending />
        ) : (
          <>
            {props.figure} <small>{props.unit}</small>
          </>
        )}
      </strong>
    </Tag>
  );
}

const summaryTitles = [
  ["opening", "Opening balance"],
  ["debits", "Debits"],
  ["credits", "Credits"],
  ["closing", "Closing balance"],
] as const;

export function Summary(props: {
  book: Book;
  figures: Record<(typeof summaryTitles)[number][0], Money>;
}) {
  return (
    <dl class="summary">
      {summaryTitles.map(([part, title]) => (
        <div key={part}>
          <dt>{title}</dt>
          <dd>{props.book.figure(unitsOf(props.figures[part]))}</dd>
        </div>
      ))}
    </dl>
  );
}

export type Tone = "good" | "warn" | "bad" | "plain";

export const Badge = ({ tone, text }: { tone: Tone; text: string }) => (
  <span class={`badge ${tone}`}>{capital(text.replaceAll("_", " "))}</span>
);

/** Leaves out the facts without a value. */
export function Facts({ facts }: { facts: Record<string, Children> }) {
  return (
    <dl class="facts">
      {Object.entries(facts)
        .filter(([, value]) => value)
        .map(([name, value]) => (
          <div key={name}>
            <dt>{name}</dt>
            <dd>{value}</dd>
          </div>
        ))}
    </dl>
  );
}

export function tagLinks(tags: Tags = {}): Children {
  const texts = Object.entries(tags).map(([name, value]) => `${name}=${value}`);
  return (
    texts.length > 0 &&
    texts.map((q) => (
      <a key={q} class="tag" href={link("search", { q })}>
        {q}
      </a>
    ))
  );
}

/** A long name breaks after its colons. */
export const accountLink = (name: string, scope?: Query) => (
  <a href={link("account", { ...scope, name })}>
    {name.split(/(?<=:)/).map((part) => [part, <wbr />])}
  </a>
);

export const entryLink = (key: string) => (
  <a dir="auto" href={link("entry", { key })}>
    {key}
  </a>
);

export function Download(props: { name: string; path: string; query: Query; label?: string }) {
  const { name, path, query, label = "Download CSV" } = props;
  const [state, setState] = useState<"idle" | "busy" | Error>("idle");
  const start = () => {
    setState("busy");
    downloadCsv(name, path, query).then(() => setState("idle"), setState);
  };
  return (
    <span class="actions">
      {state instanceof Error && (
        <span class="error" role="alert">
          Nothing was saved: {state.message}
        </span>
      )}
      <button type="button" disabled={state === "busy"} onClick={start}>
        {state === "busy" ? "Downloading…" : label}
      </button>
    </span>
  );
}
