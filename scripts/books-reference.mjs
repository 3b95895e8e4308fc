// Writes docs/reference/books.md from the declarations and doc comments of `pacioli/books`.
//
// The page has every export, and every type of this project that an export refers to. Of a type that only computes other
// types, it has just the description. A kind of declaration or member that the script cannot show is an error, so nothing
// is left out silently.
// Usage: node scripts/books-reference.mjs [--print]
import { readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { parseSync } from "rolldown/utils";

const root = join(dirname(fileURLToPath(import.meta.url)), "..");
const modules = new Map();

function moduleAt(path) {
  if (modules.has(path)) return modules.get(path);
  const text = readFileSync(path, "utf8");
  const { program, comments, errors } = parseSync(path, text);
  if (errors.length > 0) throw new Error(`${path}: ${errors[0].message}`);
  modules.set(path, { path, text, comments, statements: program.body });
  return modules.get(path);
}

const sourceOf = (module, { source }) => moduleAt(join(dirname(module.path), source.value));

/** Of a constant and a type with the same name, this finds the first. */
function declarationIn(module, name) {
  for (const statement of module.statements) {
    const node = statement.declaration ?? statement;
    if (nameOf(node) === name) return { name, module, statement, node };
    const specifier = statement.specifiers?.find(({ local }) => local.name === name);
    if (specifier !== undefined && statement.source?.value.startsWith("."))
      return declarationIn(
        sourceOf(module, statement),
        (specifier.imported ?? specifier.local).name,
      );
  }
  return undefined;
}

const nameOf = (node) => (node.declarations?.[0] ?? node).id?.name;

function exportsOf(module) {
  return module.statements.flatMap((statement) => {
    const { type, declaration, specifiers } = statement;
    if (type === "ExportAllDeclaration") return exportsOf(sourceOf(module, statement));
    if (type !== "ExportNamedDeclaration") return [];
    const names = declaration ? [nameOf(declaration)] : specifiers.map(({ local }) => local.name);
    return names.map((name) => declarationIn(module, name));
  });
}

/** The names in a declaration's types. Function bodies are no part of the interface. */
function namesIn(node) {
  if (typeof node !== "object" || node === null || node.type === "BlockStatement") return [];
  const own =
    node.type === "TSInterfaceHeritage" ? node.expression : (node.typeName ?? node.exprName);
  return [...(own?.name ? [own.name] : []), ...Object.values(node).flatMap(namesIn)];
}

/** No user writes or reads their definitions. */
const computing = new Set(["ChartNames", "MoneyLike", "NamesAtDepth", "NamesOf", "Nullable"]);

const exported = exportsOf(moduleAt(join(root, "src/books/index.ts")));
const shown = new Map(exported.map((declaration) => [declaration.name, declaration]));
// The loop also visits what it adds.
for (const { name: owner, module, node } of shown.values()) {
  if (computing.has(owner)) continue;
  for (const name of namesIn(node)) {
    const declaration = shown.get(name) ?? declarationIn(module, name);
    if (declaration !== undefined) shown.set(name, declaration);
  }
}

/** The doc comment right before a node, as Markdown. */
function commentOf({ text, comments }, node) {
  const comment = comments.findLast(({ end }) => end <= node.start);
  if (!comment?.value.startsWith("*") || !/^\n? *$/.test(text.slice(comment.end, node.start)))
    return "";
  return comment.value
    .replace(/^ *\* ?/gm, "")
    .replace(/^@/m, "\n@")
    .replace(/^@param (\S+) - /gm, "- `$1`: ")
    .replace(/^@returns /gm, "- Returns: ")
    .replace(/^@throws \{(\w+)\}/gm, (_, name) => `- Throws ${link(name)}`)
    .trim();
}

const link = (name) => `[\`${name}\`](#${name.toLowerCase()})`;
const oneLine = (text) => text.replace(/\s+/g, " ").trim();

/** Optional fields also take `undefined`, which the page says once. */
function codeOf({ text }, { start, end }) {
  return text.slice(start, end).replace(/(\?: [\w |]+?) \| undefined/g, "$1");
}

/** A type on one line, in which names are links. */
function linkedType(code) {
  return code
    .replace(/^\| /, "")
    .replace(/[<[\]`*]/g, "\\$&")
    .replace(/"[^"]*"|\b[A-Z]\w+/g, (word) => (shown.has(word) ? link(word) : word));
}

/** Nearly every signature has these, so the introduction links them once. */
const everywhere = new Set(["Names", "Nullable"]);

/** A code block cannot have links, so they follow it. */
function codeBlock(code, node) {
  const names = [...new Set(namesIn(node))].filter(
    (name) => shown.has(name) && !everywhere.has(name),
  );
  return [
    `\`\`\`ts\n${code}\n\`\`\``,
    names.length > 0 ? `See ${names.map(link).join(", ")}.` : "",
  ];
}

function memberItem(module, member) {
  const { key, name = key.name, optional, typeAnnotation, value } = member.parameter ?? member;
  const isMethod = member.kind === "method";
  const range = isMethod
    ? { start: key.end, end: (value ?? member).returnType.end }
    : (typeAnnotation?.typeAnnotation ?? value);
  const code = codeOf(module, range);
  const type = linkedType(optional ? code.replace(/\s+\| undefined$/, "") : code);
  const label = `${member.static ? "static " : ""}${name}${optional ? "?" : ""}`;
  const comment = commentOf(module, member);
  return oneLine(`- \`${label}\`: ${type}${comment && `. ${comment}`}`);
}

function memberList(module, node) {
  const parents = node.extends ?? (node.superClass ? [node.superClass] : []);
  const members = node.body.body.flatMap((member) =>
    member.kind === "constructor"
      ? member.value.params.filter(({ parameter }) => parameter)
      : member,
  );
  const parameters = node.typeParameters ? oneLine(codeOf(module, node.typeParameters)) : "";
  const inherited = parents.map((parent) => linkedType(codeOf(module, parent))).join(" and ");
  return [
    // The introduction explains `N`.
    ["", "<N extends Names = Names>"].includes(parameters)
      ? ""
      : `Generic: \`${node.id.name}${parameters}\`.`,
    inherited && `Extends ${inherited}.`,
    members.map((member) => memberItem(module, member)).join("\n"),
  ];
}

/** A constant whose values repeat their keys, such as the codes of errors. */
function keyList(module, { properties }) {
  const items = properties.map((property) => {
    const { key, value } = property;
    if (value.value !== key.name) throw new Error(`the value of ${key.name} is not its name`);
    return oneLine(`- \`${key.name}\`: ${commentOf(module, property)}`);
  });
  return [items.join("\n")];
}

function bodyOf({ name, module, node }) {
  if (computing.has(name)) return [];
  const constant = node.declarations?.[0].init.expression;
  if (constant?.type === "ObjectExpression") return keyList(module, constant);
  switch (node.type) {
    case "TSInterfaceDeclaration":
    case "ClassDeclaration":
      return memberList(module, node);
    case "FunctionDeclaration":
      return codeBlock(codeOf(module, { start: node.start, end: node.returnType.end }), node);
    case "TSTypeAliasDeclaration":
    case "VariableDeclaration":
      return codeBlock(codeOf(module, node), node);
    default:
      throw new Error(`${name} is a ${node.type}, which this script cannot show`);
  }
}

function sectionOf(declarations) {
  return declarations
    .toSorted((a, b) => a.name.localeCompare(b.name, "en"))
    .flatMap((each) => [
      `### \`${each.name}\``,
      commentOf(each.module, each.statement),
      ...bodyOf(each),
    ]);
}

function methodsOf({ module, statement, node }) {
  const methods = node.body.body;
  return [
    commentOf(module, statement),
    methods.map(({ key }) => `[\`${key.name}\`](#books${key.name.toLowerCase()})`).join(",\n"),
    ...methods.flatMap((method) => [
      `### \`books.${method.key.name}\``,
      commentOf(module, method),
      ...codeBlock(codeOf(module, method).replace(/^ {2}/gm, ""), method),
    ]),
  ];
}

const books = shown.get("Books");
const functions = exported.filter(({ node }) => node.type === "FunctionDeclaration");
const errors = exported.filter(({ node }) => node.type === "ClassDeclaration");
const paragraphs = [
  "# Reference of `pacioli/books`",
  "<!-- Generated from the types and their comments. Edit those, then run: node scripts/books-reference.mjs -->",
  `This page lists all [functions](#functions), [methods](#books), [errors](#errors) and [types](#types) of the library.
[Books](../books.md) and [Reports](../reports.md) explain them with examples, and the [glossary](../glossary.md) defines
the terms. A member marked \`?\` is optional. In an argument, it may also be \`undefined\`, and in a ${link("Nullable")}
one \`null\`. A type whose members mention \`N\` takes it as an optional parameter. It holds the ${link("Names")} of a
[typed chart](../guide/charts.md#names-that-the-compiler-checks). Without it, all names and amounts are plain strings.`,
  "## Functions",
  ...sectionOf(functions),
  "## `Books`",
  ...methodsOf(books),
  "## Errors",
  "[Refusals](../books.md#refusals) explains the codes of `Refused`.",
  ...sectionOf(errors),
  "## Types",
  ...sectionOf(exported.filter((each) => ![books, ...functions, ...errors].includes(each))),
  "## Supporting types",
  "The types above refer to these, but `pacioli/books` does not export them.",
  ...sectionOf([...shown.values()].filter((each) => !exported.includes(each))),
];
const page = `${paragraphs.filter((text) => text !== "").join("\n\n")}\n`;

if (process.argv.includes("--print")) process.stdout.write(page);
else writeFileSync(join(root, "docs/reference/books.md"), page);
