/**
 * The bodies of the API, which are the types of books. They check requests and make the OpenAPI document, in which
 * a schema with a `title` becomes a named type. They check form only: the library judges names, days and amounts.
 */
import type { Static, TProperties, TSchema } from "typebox";
import * as Type from "typebox/type";
import { branchFields } from "../../protocol/books/branch-settings.ts";
import { actionNames } from "../../protocol/books/extensions.ts";
import { accountTypes, bookLimits } from "../../protocol/books/format.ts";
import { limits } from "./limits.ts";

export const { Optional: optional, Array: listOf } = Type;

export const object = <Fields extends TProperties>(fields: Fields, title?: string) =>
  Type.Object(fields, { additionalProperties: false, ...(title && { title }) });

export const text = (description?: string, example?: string) =>
  Type.String({ ...(description && { description }), ...(example && { examples: [example] }) });

export const flag = (description: string) => Type.Boolean({ description });

export const integer = (minimum: number, maximum: number, description?: string) =>
  Type.Integer({ minimum, maximum, ...(description && { description }) });

export const oneOf = <const Word extends string>(words: readonly Word[], description?: string) =>
  Type.Unsafe<Word>({ type: "string", enum: words, ...(description && { description }) });

/** Generators of clients understand this form, and not the `patternProperties` of `Type.Record`. */
const mapOf = <Value extends TSchema>(value: Value, description: string) =>
  Type.Unsafe<Record<string, Static<Value>>>({
    type: "object",
    additionalProperties: value,
    description,
  });

const orNull = <Value extends TSchema>(value: Value) => Type.Union([value, Type.Null()]);

export const pageOf = <Item extends TSchema>(item: Item, title: string) =>
  object({ items: listOf(item), next: optional(text("Absent on the last page.")) }, title);

export const paging = {
  after: optional(text("The `next` of the page before. Keep the other parameters.")),
  limit: optional(integer(1, limits.pageItems, "The most items of a page. Default 100.")),
};

export const order = optional(oneOf(["oldest", "newest"], "Which come first. Default: oldest."));

export const key = text("Up to 256 bytes. Derive it from the business event.", "order-1");
export const name = text("Colons divide an account's name into parts.", "wallets:ada");
export const currency = text("A currency of the chart.", "USD");
export const day = (description: string) => text(description, "2026-11-30");
export const moment = (description: string) =>
  Type.String({ description, examples: ["2026-11-30T12:00:00.000000001Z"], "x-kind": "moment" });
export const exact = flag("Only this account, without those below it.");
export const money = (description = "An exact amount and its currency.") =>
  Type.String({ description, examples: ["12.50 USD"], "x-kind": "money" });
export const tags = mapOf(text(), "Up to 32 searchable names with their values.");
export const type = oneOf(accountTypes);

const limitOf = <Amount extends TSchema>(description: string, amount: Amount) =>
  optional(
    Type.Union([text("For all currencies.", "0"), mapOf(amount, "By currency."), Type.Null()], {
      description,
    }),
  );
const least = "The least available balance.";
const greatest = "The greatest balance, counting what holds may add.";
const bounds = { min: limitOf(least, orNull(text())), max: limitOf(greatest, orNull(text())) };

const zone = text("It decides which day today is. A new book requires it.", "Europe/Berlin");
const fiscalYearStart = optional(text("The month and day on which a fiscal year begins.", "04-01"));
const currencies = mapOf(integer(0, 18), "The decimals of each currency.");
const inherit = optional(
  flag(
    "A name or pattern has the limits of the wider patterns, unless it states its own or `null`. It is on in a new book.",
  ),
);
const lockedThrough = day("Entries up to this day are refused.");

const limitPart = (description: string) =>
  optional(
    Type.Union(
      [
        text("For all currencies.", "0"),
        mapOf(orNull(text()), "By currency. Other currencies keep theirs."),
        Type.Null(),
      ],
      { description: `${description} \`null\` removes it.` },
    ),
  );
const ruleBounds = { min: limitPart(least), max: limitPart(greatest) };
const accounts = mapOf(
  object({ type, ...ruleBounds }, "Rule"),
  "By name, or by a pattern with `*`.",
);
const exactRule = optional(
  flag("Confirms that a new limit leaves out the patterns below its name."),
);
const RulePart = object({ type: optional(type), ...ruleBounds, exact: exactRule }, "RulePart");
const sharedSide = oneOf(
  ["debit", "credit"],
  "The side that counts as positive. It never changes.",
);
const sharedRule = {
  ...ruleBounds,
  counting: optional(flag("Its older accounts are still being counted, so it has no limits yet.")),
};
const sharedBy = <Rule extends TSchema>(rule: Rule) =>
  optional(
    mapOf(
      rule,
      "Limits that a name shares with all accounts below it. Each `*` is exactly one part.",
    ),
  );
const revision = Type.Integer({
  minimum: 1,
  description: "Once the book has it, a chart with a lower one is ignored.",
});

export const ChartPart = object(
  {
    zone: optional(zone),
    currencies: optional(currencies),
    accounts: optional(
      mapOf(RulePart, "By name, or by a pattern with `*`. A new one needs its type."),
    ),
    shared: sharedBy(object({ side: optional(sharedSide), ...sharedRule }, "SharedRulePart")),
    inherit,
    revision: optional(revision),
    fiscalYearStart,
    lockedThrough: optional(day("As it was read. It locks nothing.")),
  },
  "ChartPart",
);
export const Chart = object(
  {
    zone,
    currencies,
    accounts,
    shared: sharedBy(object({ side: sharedSide, ...sharedRule }, "SharedRule")),
    inherit,
    revision: optional(revision),
    fiscalYearStart,
    lockedThrough: optional(lockedThrough),
  },
  "Chart",
);

const ChartChange = object(
  {
    field: oneOf([
      "revision",
      "zone",
      "fiscalYearStart",
      "inherit",
      "decimals",
      "type",
      "min",
      "max",
      "shared.side",
      "shared.min",
      "shared.max",
    ]),
    of: optional(text("The currency, name or pattern.")),
    from: Type.Unknown({ description: "`null`: none." }),
    to: Type.Unknown(),
  },
  "ChartChange",
);
const Unlimited = object(
  {
    pattern: text("Its names lack a limit that the wider pattern has."),
    field: oneOf(["min", "max"]),
    wider: text(),
    names: optional(listOf(name, { description: "In a dry run: up to 100 that are in use." })),
  },
  "Unlimited",
);
const branchField = oneOf(branchFields);
export const Defined = object(
  {
    changes: listOf(ChartChange),
    unlimited: listOf(Unlimited),
    needSide: optional(
      listOf(text(), {
        description: "In a dry run: the branches whose guards would need a `side`.",
      }),
    ),
    missBelow: optional(
      listOf(object({ account: name, fields: listOf(branchField) }, "ExactSetting"), {
        description:
          "In a dry run: the stored freezes and limits that leave out accounts below their name.",
      }),
    ),
    newerRevision: optional(Type.Integer({ description: "The book's, if the chart was ignored." })),
  },
  "Defined",
);
export const Lock = object({ through: optional(lockedThrough) }, "Lock");
export const NewLock = object(
  { through: lockedThrough, reopen: optional(flag("Lets the lock move back.")) },
  "NewLock",
);

const balance = {
  posted: money(),
  held: money("What open holds may still take."),
  available: money(),
  version: moment("When an entry or an expiry last touched the account."),
};
const incoming = money(
  "What open holds may still add. Unless the request states a `side`: only now.",
);
const sideWith = (more: string) =>
  optional(oneOf(["debit", "credit"], `The side that counts as positive. ${more}`));
export const side = sideWith("Absent for a group without accounts, unless the request states it.");
const usualSide =
  "Default: that of the accounts. If they may have both: that in `shared`, or of the name's type, or else it is required.";
export const statedSide = sideWith(usualSide);
const ofGuard =
  "Default: that of a shared branch, or of the name's type, or else of its accounts, if they can have only one.";
const guardSide = sideWith(ofGuard);
export const Balance = object({ ...balance, incoming: optional(incoming), side }, "Balance");
export const AccountBalance = object({ account: name, ...Balance.properties }, "AccountBalance");

const SharedLimits = object(
  {
    side: optional(oneOf(["debit", "credit"], "As in the chart. It cannot change.")),
    ...bounds,
  },
  "SharedLimits",
);
const settings = {
  title: optional(orNull(text())),
  tags: optional(tags),
  frozen: optional(flag("No money may move at or below the name.")),
  frozenBelow: optional(flag("A second such freeze, which is set and lifted apart from `frozen`.")),
  ...bounds,
  shared: optional(
    Type.Union([SharedLimits, Type.Null()], {
      description:
        "The limits of the name with all accounts below it. `null` returns to the chart's.",
      "x-since": "0.6.0",
    }),
  ),
  version: optional(text("Of these settings. A change with a stale one gets `version_changed`.")),
  groupOnly: optional(flag("Only read: a group, whose own name no line may use.")),
  balances: optional(mapOf(Balance, "Only read, for one shared branch: its sums by currency.")),
};
export const Settings = object(
  {
    name: optional(text("As it was read.")),
    type: optional(oneOf(accountTypes, "As it was read.")),
    ...settings,
    exact: optional(
      Type.Union([flag("All of them."), listOf(branchField)], {
        description:
          "Which of the given `frozen`, `min` and `max` bind only the name's own account. Default: none.",
      }),
    ),
    branch: optional(
      mapOf(
        flag("Always true."),
        "As in the settings of an event: the fields that are not `exact`.",
      ),
    ),
  },
  "Settings",
);
export const NamedAccount = object(
  {
    name,
    type,
    ...settings,
    exact: optional(
      listOf(branchField, {
        description: "The fields that bind only this account, and none below it.",
      }),
    ),
  },
  "NamedAccount",
);

const Expectation = object(
  {
    account: name,
    min: optional(money("The least available balance after the entry.")),
    max: optional(money("The greatest balance after the entry, counting what holds may add.")),
    version: optional(moment("The version of its balance before the entry.")),
    currency: optional(currency),
    exact: optional(exact),
    side: guardSide,
  },
  "Expectation",
);

/** One type for requests and answers, so that a typed client can send the lines that it has read. */
const Line = object(
  {
    debit: name,
    credit: name,
    amount: money(
      "An exact amount and its currency. A request may also say `rest`, which is what the line before asked for " +
        "and did not get, or `all USD` with `upTo`. Answers have what was booked, which may be zero.",
    ),
    upTo: optional({
      ...name,
      description:
        "Only in requests: the debit or credit account, or a name above it. " +
        "The line lowers its available balance to `floor` at most, both alone and with the accounts below it.",
    }),
    floor: optional(money("Only in requests, with `upTo`. Default: zero.")),
    side: sideWith(`Only in requests, with \`upTo\`. ${ofGuard}`),
    exact: optional(flag("Only in requests: `upTo` counts only the line's own account.")),
    memo: optional(text()),
  },
  "Line",
);
const Force = object(
  { account: name, past: listOf(oneOf(["limits", "frozen"]), { minItems: 1 }) },
  "Force",
);

const lines = listOf(Line);
export const date = day("When the entry takes effect. Default: today.");
const seconds = Type.Integer({ minimum: 1, description: "Without it, the hold never expires." });
const newEntry = {
  lines: optional(lines),
  date: optional(date),
  memo: optional(text()),
  tags: optional(tags),
  data: optional(Type.Unknown({ description: "Any JSON value. It cannot be searched." })),
  hold: optional(object({ seconds: optional(seconds) }, "Hold")),
  settles: optional(
    text(
      "The key of a hold. Give `action` too. Without it, absent lines capture all of it, and `[]` releases it.",
    ),
  ),
  action: optional(
    oneOf(
      actionNames,
      "What happens to the hold in `settles`. To capture all of it, leave out `lines`: null or empty lines are refused, " +
        "unless the body shows that its client writes every unset field so. `capture` and `release` end it. The others leave it open, and their lines are differences.",
    ),
  ),
  reverses: optional(
    text(
      "Takes back lines of this entry. Leave out `lines` to take all that is left; null is refused as in a capture.",
    ),
  ),
  expect: optional(listOf(Expectation)),
  force: optional(
    listOf(Force, {
      description: "Settings that do not refuse this entry. Needs the right `force`.",
    }),
  ),
};
export const NewEntry = object(
  {
    key: optional(
      text("The key in the path. State it, so that a path that a proxy has changed is refused."),
    ),
    ...newEntry,
  },
  "NewEntry",
);

const entry = {
  key,
  ...newEntry,
  date,
  lines,
  state: oneOf(
    [
      "posted",
      "held",
      "settled",
      "released",
      "expired",
      "partly_reversed",
      "reversed",
      "adjusted",
      "undone",
    ],
    "`adjusted`: it only increased a hold or released a part of it, so its lines moved no money. " +
      "`undone`: an undo has removed or dropped it, so it has booked nothing.",
  ),
  remaining: optional(listOf(Line, { description: "Of an open hold: what it still holds." })),
  reversible: optional(
    listOf(Line, {
      description:
        "Of a posted or partly reversed entry: what can still be reversed, with what bounces have given back.",
    }),
  ),
  followers: listOf(text("The key of an entry that settles or reverses it.")),
  recorded: moment("When the ledger learned of it."),
  by: text("The poster."),
  verified: flag("The cluster has checked `by` against a token or certificate."),
};
export const Entry = object(entry, "Entry");
export const Posted = object(
  {
    ...entry,
    replayed: flag("The key had this entry already."),
    balances: listOf(object({ account: name, ...balance }, "MovedBalance")),
  },
  "Posted",
);

export const Problem = object(
  {
    status: integer(400, 599),
    title: text(),
    code: text("Stable. Compare this, not the detail.", "below_minimum"),
    detail: text(),
    line: optional(Type.Integer({ description: "The position in the entry's lines, from 0." })),
    account: optional(name),
    field: optional(
      text(
        "With key_reused: the first field that differs from the stored entry.",
        "lines[1].amount",
      ),
    ),
    stored: optional(Entry),
    resume: optional(
      text("With history_changed: a cursor that continues without a gap, if there is one."),
    ),
    reason: optional(text("With 503: disk_full if writes wait for disk space.", "disk_full")),
  },
  "Problem",
);

export const Bulk = object(
  {
    entries: listOf(object({ key, ...newEntry }, "KeyedEntry"), { maxItems: limits.bulkEntries }),
    atomic: optional(
      flag(
        `Books up to ${bookLimits.listEntries} entries all or none. If one is refused, the others have the code \`other_refused\`.`,
      ),
    ),
  },
  "Bulk",
);
const BulkResult = object(
  {
    status: integer(200, 499, "What a PUT of this entry would have answered."),
    entry: optional(Posted),
    problem: optional(Problem),
  },
  "BulkResult",
);
export const BulkResults = object({ results: listOf(BulkResult) }, "BulkResults");

export const BookList = object(
  {
    items: listOf(object({ name: text() }, "Book")),
    complete: flag("Always true: the list has all books that the caller may read."),
  },
  "BookList",
);

const count = orNull(Type.Integer());
export const Replica = object(
  {
    address: text(),
    replica: count,
    role: orNull(text(undefined, "primary")),
    view: count,
    commit: count,
    lag: count,
    level: count,
    version: orNull(text()),
    health: text(undefined, "ready"),
    reason: text("Why it is not ready."),
  },
  "Replica",
);
export const Status = object(
  {
    healthy: flag("The cluster serves requests."),
    version: text("Of the gateway."),
    replicas: listOf(Replica),
  },
  "Status",
);
