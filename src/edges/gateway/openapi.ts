/** The OpenAPI 3.1 document. Its schemas are plain JSON Schema, so those that check requests go in as they are. */
import type { TProperties } from "typebox";
import { IsOptional } from "typebox/type";
import { version } from "../../core/version.ts";
import { problemType } from "./problem.ts";
import type { Route } from "./route.ts";
import { Problem } from "./schemas.ts";
import { type Shape, takesNull } from "./spellings.ts";

const json = "application/json";

const tags: Readonly<Record<string, string>> = {
  Books: "A book has a chart, which names its currencies and accounts.",
  Entries: "Entries move, hold, settle and reverse amounts. They never change.",
  Accounts: "Named accounts open at first use, in any currency.",
  Reports: "Each report shows one moment.",
  "Plain records": "Accounts and transfers as TigerBeetle clients know them.",
  Cluster: "The replicas behind this gateway.",
};

const problems = {
  400: "The request is malformed.",
  401: "The token is missing, or the cluster does not accept it.",
  403: "The token lacks a right, or the request comes from a foreign page.",
  404: "There is no such book, account or entry.",
  409: "The ledger's state does not allow this, or its servers need an upgrade (format_level).",
  412: "If-Match or If-None-Match does not hold. Nothing was changed.",
  413: "The body is too large or too deep.",
  415: "The body is not application/json.",
  422: "The books refuse it. Nothing was changed.",
  429: "Too many requests. Repeat it later.",
  503: "Repeat it unchanged. With the code outcome_unknown, it may have taken effect.",
};

const retryAfter = { "Retry-After": { description: "Seconds.", schema: { type: "integer" } } };

function parametersOf(place: string, fields: TProperties = {}): object[] {
  return Object.entries(fields).map(([name, schema]) => {
    const { description } = schema as { description?: string };
    return { name, in: place, required: !IsOptional(schema), description, schema };
  });
}

const etag = {
  ETag: { description: "For If-Match and If-None-Match.", schema: { type: "string" } },
};
const conditions = Object.entries({
  "If-Match": "Only if the resource still has this ETag. `*`: only if it exists.",
  "If-None-Match": "Only if the resource has another ETag. `*`: only if it does not exist.",
}).map(([name, description]) => ({
  name,
  in: "header",
  required: false,
  description,
  schema: { type: "string" },
}));

function orNull(shape: Shape): object {
  if (takesNull(shape)) return shape;
  if ("title" in shape || shape.anyOf) return { anyOf: [shape, { type: "null" }] };
  return {
    ...shape,
    type: [shape.type, "null"],
    ...(shape.enum && { enum: [...shape.enum, null] }),
  };
}

/** A body's optional fields may be `null`. Generators that are not told so begin each list as `[]`, and send that. */
function asRequest(shape: Shape): Shape {
  const { items, additionalProperties: each, properties, required = [] } = shape;
  if (items) return { ...shape, items: asRequest(items) };
  if (each) return { ...shape, additionalProperties: asRequest(each) };
  if (!properties) return shape;
  const fields = Object.entries(properties).map(([name, field]) => [
    name,
    required.includes(name) ? asRequest(field) : orNull(asRequest(field)),
  ]);
  return { ...shape, properties: Object.fromEntries(fields) };
}

function operationOf(route: Route): object {
  const { id, tag, summary, description, body, result, streams } = route;
  const content = (result ?? streams) && {
    ...(result && { [json]: { schema: result } }),
    ...(streams && { [streams]: { schema: { type: "string" } } }),
  };
  const responses: Record<string, object> = {};
  const headers = route.conditional && route.method === "GET" ? etag : undefined;
  if (headers) responses[304] = { description: "It still has the ETag in If-None-Match.", headers };
  const successes = route.statuses ?? (content ? { 200: "The result." } : { 204: "Done." });
  for (const [status, description] of Object.entries(successes)) {
    responses[status] = status === "204" ? { description } : { description, headers, content };
  }
  for (const [status, description] of Object.entries(problems)) {
    if (body === undefined && (status === "413" || status === "415")) continue;
    const headers = status === "429" || status === "503" ? retryAfter : undefined;
    responses[status] = { description, headers, content: { [problemType]: { schema: Problem } } };
  }
  return {
    operationId: id,
    tags: [tag],
    summary,
    description,
    parameters: [
      ...parametersOf("path", route.params),
      ...parametersOf("query", route.query),
      ...(route.conditional ? conditions : []),
    ],
    requestBody: body && {
      required: true,
      content: { [json]: { schema: asRequest(body as Shape) } },
    },
    responses,
  };
}

/** Copies a value, and moves each schema with a title into `named`. */
function withReferences(value: unknown, named: Record<string, unknown>): unknown {
  if (typeof value !== "object" || value === null) return value;
  if (Array.isArray(value)) return value.map((item) => withReferences(item, named));
  const fields = Object.entries(value).map(([name, field]) => [name, withReferences(field, named)]);
  const copy = Object.fromEntries(fields);
  if (typeof copy.title !== "string") return copy;
  named[copy.title] ??= copy;
  return { $ref: `#/components/schemas/${copy.title}` };
}

export function openApiOf(routes: readonly Route[]): object {
  const paths: Record<string, object> = {};
  const schemas = {};
  // A type that answers share with requests has the form of requests.
  for (const { body } of routes) if (body) withReferences(asRequest(body as Shape), schemas);
  for (const route of routes) {
    const operation = withReferences(operationOf(route), schemas);
    paths[route.path] = { ...paths[route.path], [route.method.toLowerCase()]: operation };
  }
  const token = { type: "http", scheme: "bearer", description: "A token of the access file." };
  return {
    openapi: "3.1.0",
    info: {
      title: "Pacioli",
      version,
      description:
        "Double-entry books. Amounts are exact text. Every write can safely be repeated.",
      license: { name: "Apache-2.0", identifier: "Apache-2.0" },
    },
    // Relative to this document, because a proxy may serve both under any path.
    servers: [{ url: "." }],
    security: [{ token: [] }, {}],
    tags: Object.entries(tags).map(([name, description]) => ({ name, description })),
    paths,
    components: { schemas, securitySchemes: { token } },
  };
}
