/**
 * Copies events into PostgreSQL exactly once. Each transaction first moves the cursor from the value that this process
 * last saw, and then adds the rows. If the cursor has another value, it adds nothing. So any number of runners may
 * write to one schema. No lock or setting outlasts a transaction.
 */
import pg from "pg";
import copyStreams from "pg-copy-streams";
import { UserError } from "../../../core/user-error.ts";
import { formatAddress } from "../../../wire/addresses.ts";
import type { EventBatch, EventSink } from "../events.ts";
import { reasonOf, type Session } from "../runner.ts";
import { SinkAddresses } from "../sink-addresses.ts";
import { bouncesMark, optionalViews, renewedViews } from "./book-views.ts";
import { ClearTextRefusal, connect, UnmetDemand } from "./connect.ts";
import { chunksOf } from "./rows.ts";
import {
  createStatements,
  renewStatements,
  schemaVersion,
  type Table,
  tableNames,
  tables,
  upgradeStatements,
  viewStatements,
} from "./schema.ts";
import type { Surroundings } from "./tls.ts";
import { parseUrl, type Settings } from "./url.ts";

/** How often an idle feed checks that the database still has its rows. */
const checkMs = 1000;
/** SQLSTATEs: a refused login, no such database, a missing right, or a name that is taken. */
const mistake = /^(28|3D|42)...$/;
/** PgBouncer gives all its errors one SQLSTATE, also those that pass, so only the text tells a mistake. */
const poolerError = "08P01";
const poolerMistake =
  /^(\S+ authentication failed|no such (user|database)|login rejected|SSL required|unsupported startup parameter)/;
const missingRight = "42501";

export function postgresSink(
  to: string,
  around: Surroundings,
  schema: string,
  timeoutMs: number,
): EventSink {
  const url = parseUrl(to, around.environment);
  const name = `PostgreSQL at ${formatAddress(url.host, url.port)}`;
  const addresses = new SinkAddresses();
  const begin = beginStatements(url.settings, timeoutMs);
  let hasWorked = false;
  return {
    name,
    async open(signal) {
      try {
        const client = await connect(url, around, signal, addresses.forSession());
        const session = new PostgresSession(client, pg.escapeIdentifier(schema), begin);
        await session.start();
        hasWorked = true;
        return session;
      } catch (error) {
        if (hasWorked && !(error instanceof ClearTextRefusal)) throw error;
        if (error instanceof UnmetDemand)
          throw new UserError(`cannot use ${name}: ${error.message}.`);
        if (!isMistake(error)) throw error;
        throw new UserError(
          `cannot use ${name}: ${reasonOf(error)}; check --to, --schema and PGPASSWORD.`,
        );
      }
    },
  };
}

function isMistake(error: unknown): boolean {
  if (!(error instanceof pg.DatabaseError)) return reasonOf(error).startsWith("SASL");
  return error.code === poolerError
    ? poolerMistake.test(error.message)
    : mistake.test(error.code ?? "");
}

/**
 * The server must give up too, or a runner that has vanished would keep the cursor locked. So its limits are the
 * feed's own, unless the operator has given others, as parameters or in `options`.
 */
function beginStatements(settings: Settings, timeoutMs: number): string {
  const options = settings.options?.toLowerCase().replaceAll("-", "_") ?? "";
  const limits = (["statement_timeout", "idle_in_transaction_session_timeout"] as const)
    .filter((name) => name in settings || !options.includes(`${name}=`))
    .map((name) => `set local ${name} = ${Number(settings[name] ?? timeoutMs)};`);
  return `begin isolation level read committed; ${limits.join(" ")}
    set local tcp_keepalives_idle = 10; set local tcp_keepalives_interval = 3`;
}

class PostgresSession implements Session<string, EventBatch> {
  cursor: string | undefined;
  private checkedAtMs = 0;
  private lost: Error | undefined;

  /** @param schema - Quoted. */
  constructor(
    private readonly client: pg.Client,
    private readonly schema: string,
    private readonly begin: string,
  ) {
    client.on("error", (error) => {
      this.lost ??= error;
    });
  }

  async start(): Promise<void> {
    const { client, schema } = this;
    await client.query(this.begin);
    await client.query("select pg_advisory_xact_lock(hashtext('pacioli feed'), hashtext($1))", [
      schema,
    ]);
    // "Create if not exists" would need the right to create, even where everything exists.
    const { rows } = await client.query<{
      encoding: string;
      has_schema: boolean;
      relations: string[];
      has_actions: boolean;
      outdated: Record<string, string[] | null> | null;
    }>(
      `select current_setting('server_encoding') as encoding,
        to_regnamespace($1) is not null as has_schema,
        array(select relname::text from pg_class where relnamespace = to_regnamespace($1)) as relations,
        exists (select from pg_attribute where attrelid = to_regclass($2) and attname = 'action') as has_actions,
        (select jsonb_object_agg(relname, reloptions) from pg_class
          where case when relnamespace = to_regnamespace($1) and relkind = 'v' and relname = any($3)
            then strpos(pg_get_viewdef(oid), $4) = 0 end) as outdated`,
      [schema, `${schema}.entries`, Object.keys(renewedViews), bouncesMark],
    );
    const { encoding, has_schema, relations, has_actions, outdated } = rows[0]!;
    if (encoding !== "UTF8")
      throw new UserError(
        `the database's encoding ${encoding} cannot hold every text; create one with UTF8.`,
      );
    if (!has_schema) await client.query(`create schema ${schema}`);
    const isNew = !relations.includes("feed");
    if (isNew) await client.query(createStatements(schema));
    await this.upgrade(upgradeStatements(schema, isNew || has_actions, relations));
    await this.upgrade(renewStatements(schema, outdated ?? {}));
    await this.addIfAllowed(viewStatements(optionalViews, schema, relations));
    await this.readCursorAndCommit();
  }

  /** A role that may only add rows goes on without the views that its schema lacks. */
  private async addIfAllowed(statements: readonly string[]): Promise<void> {
    if (statements.length === 0) return;
    try {
      await this.client.query(["savepoint views", ...statements].join(";"));
    } catch (error) {
      if (!(error instanceof pg.DatabaseError) || error.code !== missingRight) throw error;
      await this.client.query("rollback to savepoint views");
    }
  }

  private async upgrade(statements: readonly string[]): Promise<void> {
    try {
      for (const statement of statements) await this.client.query(statement);
    } catch (error) {
      if (!(error instanceof pg.DatabaseError) || error.code !== missingRight) throw error;
      throw new UserError(
        `the schema ${this.schema} needs new columns or views (${error.message}); run this feed once as the owner of its tables.`,
      );
    }
  }

  async write(
    { events, cursor }: EventBatch,
    onDelivered: (events: number) => void,
  ): Promise<void> {
    const { client, schema } = this;
    if (this.lost !== undefined) throw this.lost;
    const isIdle = cursor === this.cursor;
    if (isIdle && performance.now() < this.checkedAtMs + checkMs) return;
    await client.query(this.begin);
    if (isIdle) return this.readCursorAndCommit();
    const { rows } = await client.query<{ seq: string }>(
      `update ${schema}.feed set cursor = $1, seq = seq + $2
        where version = ${schemaVersion} and cursor is not distinct from $3 returning seq`,
      [cursor, events.length, this.cursor ?? null],
    );
    if (rows.length === 0) return this.readCursorAndCommit();
    const firstSeq = Number(rows[0]!.seq) - events.length + 1;
    for (const table of tableNames) await this.copy(table, chunksOf(table, events, firstSeq));
    await client.query("commit");
    this.cursor = cursor;
    onDelivered(events.length);
  }

  /** One chunk at a time, without `pipeline`: the library throws from a callback if any is queued after an error. */
  private async copy(table: Table, chunks: Iterator<Buffer, void>): Promise<void> {
    let next = chunks.next();
    if (next.done) return;
    const columns = Object.keys(tables[table]).join();
    const stream = this.client.query(
      copyStreams.from(`copy ${this.schema}.${table} (${columns}) from stdin`),
    );
    const failed = new Promise((_, reject) => stream.on("error", reject));
    for (; !next.done; next = chunks.next())
      await Promise.race([failed, new Promise((resolve) => stream.write(next.value, resolve))]);
    await Promise.race([failed, new Promise((resolve) => stream.end().on("finish", resolve))]);
  }

  private async readCursorAndCommit(): Promise<void> {
    const { client, schema } = this;
    const { rows } = await client.query<{ version: number; cursor: string | null }>(
      `select version, cursor from ${schema}.feed`,
    );
    if (rows.length !== 1 || rows[0]!.version !== schemaVersion)
      throw new UserError(
        `the table ${schema}.feed was changed, or is of a later release; give a new --schema.`,
      );
    await client.query("commit");
    this.cursor = rows[0]!.cursor ?? undefined;
    this.checkedAtMs = performance.now();
  }
}
