/** The API reference, drawn from the gateway's OpenAPI document. An operation or type is built when it is opened. */
import type { ComponentChildren as Children } from "preact";
import { useState } from "preact/hooks";
import { useLoad } from "../load.ts";
import { Badge, Card, Heading, Loaded } from "../parts/basics.tsx";
import { Table } from "../parts/table.tsx";

interface Schema {
  $ref?: string;
  type?: string | string[];
  description?: string;
  enum?: (string | null)[];
  examples?: string[];
  anyOf?: Schema[];
  items?: Schema;
  properties?: Record<string, Schema>;
  additionalProperties?: Schema | false;
  required?: string[];
}

interface Field {
  name: string;
  required: boolean;
  schema: Schema;
}

interface Body {
  description?: string;
  content?: Record<string, { schema: Schema }>;
}

interface Operation {
  tags: string[];
  summary: string;
  description?: string;
  parameters: Field[];
  requestBody?: Body;
  responses: Record<string, Body>;
}

interface OpenApi {
  info: { description: string };
  tags: { name: string; description: string }[];
  paths: Record<string, Record<string, Operation>>;
  components: { schemas: Record<string, Schema> };
}

function typeOf(schema: Schema): string {
  if (schema.$ref) return schema.$ref.split("/").at(-1)!;
  if (schema.items) return `${typeOf(schema.items)}[]`;
  if (schema.additionalProperties) return `map of ${typeOf(schema.additionalProperties)}`;
  return (
    schema.enum?.map(String) ??
    schema.anyOf?.map(typeOf) ??
    [schema.type ?? "any"].flat()
  ).join(" | ");
}

const prose = (text = "") =>
  text.split("`").map((part, index) => (index % 2 ? <code key={index}>{part}</code> : part));

const fieldsOf = ({ properties = {}, required = [] }: Schema = {}): Field[] =>
  Object.entries(properties).map(([name, schema]) => ({
    name,
    schema,
    required: required.includes(name),
  }));

const fieldTable = (title: string, fields: Field[]) => (
  <Table
    rows={fields}
    columns={[
      [
        title,
        ({ name, required }) => (
          <>
            <code>{name}</code> {required && <small>required</small>}
          </>
        ),
      ],
      ["Type", ({ schema }) => <code>{typeOf(schema)}</code>],
      [
        "Meaning",
        ({ schema }) => (
          <>
            {prose(schema.description)}{" "}
            {schema.examples && <small>Example: {schema.examples[0]}</small>}
          </>
        ),
      ],
    ]}
  />
);

function Fold({ summary, children }: { summary: Children; children: () => Children }) {
  const [open, setOpen] = useState(false);
  return (
    <details onToggle={(event) => setOpen(event.currentTarget.open)}>
      <summary>{summary}</summary>
      {open && children()}
    </details>
  );
}

function operationFold(api: OpenApi, path: string, method: string, operation: Operation) {
  const typesOf = (body?: Body) =>
    Object.entries(body?.content ?? {})
      .map(([media, { schema }]) => (schema.$ref ? typeOf(schema) : media))
      .join(" | ");
  return (
    <Fold
      key={method + path}
      summary={
        <>
          <Badge tone={method === "get" ? "good" : "warn"} text={method.toUpperCase()} />
          <code>{path}</code>
          <small>{operation.summary}</small>
        </>
      }
    >
      {() => (
        <>
          {operation.description && <p class="note">{prose(operation.description)}</p>}
          {fieldTable("Parameter", operation.parameters)}
          {fieldTable(
            "Body field",
            fieldsOf(api.components.schemas[typesOf(operation.requestBody)]),
          )}
          <Table
            rows={Object.entries(operation.responses)}
            columns={[
              ["Status", ([status]) => status],
              ["Type", ([, body]) => <code>{typesOf(body)}</code>],
              ["Meaning", ([, body]) => prose(body.description)],
            ]}
          />
        </>
      )}
    </Fold>
  );
}

export function Reference() {
  const load = useLoad((get) => get<OpenApi>("openapi.json"));
  return (
    <>
      <Heading title="API reference" about={load.value?.info.description}>
        <a class="button" href="openapi.json" download>
          OpenAPI document
        </a>
      </Heading>
      <Loaded load={load}>
        {(api) => (
          <>
            {api.tags.map(({ name, description }) => (
              <Card key={name} title={name} aside={<small class="wide">{description}</small>}>
                {Object.entries(api.paths).flatMap(([path, methods]) =>
                  Object.entries(methods)
                    .filter(([, { tags }]) => tags.includes(name))
                    .map(([method, operation]) => operationFold(api, path, method, operation)),
                )}
              </Card>
            ))}
            <Card title="Types">
              {Object.keys(api.components.schemas)
                .sort()
                .map((name) => {
                  const schema = api.components.schemas[name]!;
                  return (
                    <Fold key={name} summary={<code>{name}</code>}>
                      {() =>
                        (schema.anyOf ?? [schema]).map((form) =>
                          fieldTable("Field", fieldsOf(form)),
                        )
                      }
                    </Fold>
                  );
                })}
            </Card>
          </>
        )}
      </Loaded>
    </>
  );
}
