/**
 * Changes of charts and settings.
 *
 * Invariant: a condition is judged, and a patch is merged, on the very version that the ledger then replaces. If another
 * caller was faster, both happen again.
 */
import type { FastifyRequest } from "fastify";
import { channelOf } from "../../books/book.ts";
import { define } from "../../books/charts/define.ts";
import { shownChart } from "../../books/reads/methods.ts";
import { namedAccount } from "../../books/reads/named-account.ts";
import type { Books, ChartPart, Defined } from "../../books/types.ts";
import { updateWith, withoutBalances } from "../../books/writes/change.ts";
import { isObject, type NewSettings, type Settings } from "../../protocol/books/chart.ts";
import { checkState } from "./conditions.ts";
import { isMergePatch, mergePatchType } from "./json-body.ts";
import { malformed } from "./problem.ts";

const sides = ["min", "max"] as const;

export async function defineChart(
  books: Books,
  request: FastifyRequest,
  part: ChartPart,
  options: { dryRun?: boolean },
): Promise<Defined> {
  const channel = channelOf(books);
  const { socket } = request.raw;
  return channel.calls.during(() =>
    define(channel, part, options, {
      check: (known) => checkState(request, shownChart(known)),
      // While older accounts are counted, the connection is silent, but not idle.
      counted: () => void socket.setTimeout(socket.timeout ?? 0),
    }),
  );
}

function mergedMap(known: object | undefined, patch: object): Record<string, string> {
  const changes = Object.entries(patch).map(([name, value]) => [name.normalize(), value]);
  const merged = Object.entries<string | null>({ ...known, ...Object.fromEntries(changes) });
  return Object.fromEntries(merged.filter((pair): pair is [string, string] => pair[1] !== null));
}

/** RFC 7396, as the settings to replace. @param patch - As it was sent. `checked` lacks some of its nulls. */
function merged(own: Settings, patch: Record<string, unknown>, checked: NewSettings): NewSettings {
  const settings = { ...checked };
  if (isObject(patch["tags"])) settings.tags = mergedMap(own.tags, patch["tags"]);
  // These cannot be removed, so this encoder writes `null` for what is unset.
  if (patch["name"] === null || patch["type"] === null) return settings;
  if (patch["tags"] === null && own.tags) settings.tags = {};
  for (const field of ["title", ...sides] as const)
    if (patch[field] === null) settings[field] = null;
  if (patch["shared"] === null && own.shared) settings.shared = null;
  for (const field of ["frozen", "frozenBelow"] as const)
    if (patch[field] === null && own[field]) settings[field] = false;
  return settings;
}

/** Plain JSON replaces all tags, so a patch that only names some to remove would remove the others too. */
function refuseRemovalOfParts({ tags }: Record<string, unknown>): void {
  const parts = isObject(tags) ? Object.values(tags) : [];
  if (parts.length > 0 && parts.every((part) => part === null))
    throw malformed(`to remove a part of tags, send 'Content-Type: ${mergePatchType}'`);
}

export async function updateAccount(
  books: Books,
  request: FastifyRequest,
  account: string,
  body: NewSettings,
): Promise<void> {
  const given = withoutBalances(body);
  const patch = request.body as Record<string, unknown>;
  if (!isMergePatch(request)) refuseRemovalOfParts(patch);
  const channel = channelOf(books);
  await channel.calls.during(() =>
    updateWith(channel, account, (name, own, rules) => {
      checkState(request, namedAccount(name, own, rules) ?? undefined);
      return isMergePatch(request) ? merged(own, patch, given) : given;
    }),
  );
}
