/** One operation of the API. The same declaration checks its requests, types its handler and documents it. */
import type { FastifyReply } from "fastify";
import type { Static, TObject, TProperties, TSchema } from "typebox";
import type { Visit } from "./admission.ts";
import type { Caller } from "./caller.ts";

export interface Call<Params, Query, Body> {
  readonly params: Params;
  readonly query: Query;
  readonly body: Body;
  /** The only way to the cluster. */
  readonly caller: Caller;
  readonly visit: Visit;
  /** A handler that writes `reply.raw` itself calls `beginStream` first. */
  readonly reply: FastifyReply;
  /** The gateway stops. A response without an end of its own should end now. */
  readonly stopping: AbortSignal;
}

interface Declaration<Params, Query, Body extends TSchema> {
  readonly id: string;
  readonly method: "GET" | "PUT" | "POST" | "PATCH";
  /** With parameters in braces. */
  readonly path: string;
  readonly tag: string;
  readonly summary: string;
  readonly description?: string;
  readonly params?: Params;
  readonly query?: Query;
  readonly body?: Body;
  /** Without it and `streams`, the status is 204. */
  readonly result?: TSchema;
  /** What each status of a success means, if there are several. */
  readonly statuses?: Readonly<Record<number, string>>;
  /** The media type of a response that is not JSON. */
  readonly streams?: string;
  /** A GET answers with an ETag. Another method's handler checks the request's conditions itself. */
  readonly conditional?: boolean;
  /** Default: `limits.callBytes`. */
  readonly weight?: number;
  /** What the request weighs in addition, once its body is known. */
  weightOf?(body: Static<Body>): number;
}

export interface Route extends Declaration<TProperties, TProperties, TSchema> {
  handle(call: Call<unknown, unknown, unknown>): Promise<unknown>;
}

export function route<Params extends TProperties, Query extends TProperties, Body extends TSchema>(
  declaration: Declaration<Params, Query, Body>,
  handle: (
    call: Call<Static<TObject<Params>>, Static<TObject<Query>>, Static<Body>>,
  ) => Promise<unknown>,
): Route {
  return { ...declaration, handle: handle as Route["handle"] };
}
