/**
 * The views of books. They derive everything from the rows, so a stored schema that lacks them gets them without
 * rewriting a row, and they cannot disagree with the tables. Each takes the quoted schema.
 */

const isPart = "e.action in ('capture-part', 'release-part', 'increase')";

/** The differences of parts come from their records, because `lines` has none that moved no money. */
const heldLines = (schema: string): string => `
  select h.seq, book, key, h.date, debit, credit, sum(amount) as amount, currency
  from ${schema}.entries h join (
    select book, key, debit, credit, amount, currency from ${schema}.lines where hold
    union all
    select e.book, e.settles, part.debit, part.credit,
      split_part(part.amount, ' ', 1)::numeric * case e.action when 'increase' then 1 else -1 end,
      split_part(part.amount, ' ', 2)
    from ${schema}.entries e join ${schema}.records r using (seq),
      jsonb_to_recordset(r.record->'entry'->'lines') as part(debit text, credit text, amount text)
    where ${isPart}
  ) changes using (book, key)
  where not exists (
      select from ${schema}.entries e
      where e.book = h.book and e.settles = h.key and (${isPart}) is not true)
    and not exists (
      select from ${schema}.records r where r.type = 'expiry' and r.book = h.book and r.record->>'key' = h.key)
  group by h.seq, book, key, h.date, debit, credit, currency`;

/**
 * A name has a record of settings from its first use on, and the last one is complete. Its type follows `Rules.of`.
 *
 * Matching every name against every pattern would be slow. But a chart has few shapes of rules: `wallets:*:cash` has
 * the shape `%1$s:*:%3$s`. A name's parts, put into a shape, give the only rule of that shape that can apply.
 */
const withNames = (schema: string): string => `
  with charts as materialized (
    select book, rules, array(
      select shape from jsonb_object_keys(rules) pattern, lateral (
        select string_agg(case part when '*' then '*' else '%' || place || '$s' end, ':' order by place) as shape,
          string_agg(case part when '*' then '1' else '0' end, '' order by place) || '2' as rank
        from unnest(string_to_array(pattern, ':')) with ordinality parts(part, place)
      ) shaped group by shape, rank order by rank collate "C") as shapes
    from (
      select distinct on (book) book, record->'chart'->'accounts' as rules
      from ${schema}.records where type = 'chart' order by book, seq desc) latest
  ), names as materialized (
    select book, account, settings, (
      select type
      from unnest(shapes) with ordinality ranked(shape, place),
        lateral (select cardinality(parts) - cardinality(string_to_array(shape, ':')) as surplus) depth,
        lateral (select case when surplus = 0 or (surplus > 0 and shape like '%*')
          then rules->format(shape, variadic parts)->>'type' end as type) rule
      where type is not null order by place limit 1) as type
    from charts join (
      select distinct on (book, account) book, record->>'account' as account, record->'settings' as settings,
        string_to_array(record->>'account', ':') as parts
      from ${schema}.records where type = 'settings' order by book, account, seq desc) latest using (book)
  )`;

const namedAccounts = (schema: string): string => `${withNames(schema)}
  select book, account, type, settings->>'title' as title, settings->'tags' as tags from names where type is not null`;

/** A group's `frozen` always covers its branch, so both freezes mean the same. */
const namedGroups = (schema: string): string => `${withNames(schema)}
  select book, account as name, settings->>'title' as title, settings->'tags' as tags,
    settings @> '{"frozen": true}' or settings @> '{"frozenBelow": true}' as frozen
  from names where type is null`;

/** For each entry that the field `left` of a reversal names: the newest such amounts. They replace what its reversals say. */
const remainders = (schema: string): string => `
  select distinct on (book, changed->>'key') book, changed->>'key' as key, changed->'amounts' as amounts
  from ${schema}.records, jsonb_array_elements(record->'left') changed
  where type = 'entry' order by book, changed->>'key', seq desc`;

/** No reversal exceeds a line of its original. So equal sums mean that nothing is left, even across currencies. */
const entryDetails = (schema: string): string => {
  const total = `(select coalesce(sum(amount), 0) from ${schema}.lines l where l.seq = e.seq)`;
  return `
  select e.seq, e.book, e.key, e.date, e.hold, e.memo, e.tags, e.settles, e.reverses, e.action, e.force,
    case
      when r.record->>'undone' = 'true' then 'undone'
      when e.hold then coalesce(later.ending, 'held')
      when e.action in ('release-part', 'increase') then 'adjusted'
      when rest.amount = 0 then 'reversed'
      when rest.amount = ${total} then 'posted'
      when rest.amount > 0 then 'partly_reversed'
      when later.taken is null then 'posted'
      when later.taken = ${total} then 'reversed'
      when later.taken > 0 then 'partly_reversed'
      else 'posted'
    end as state,
    r.time as recorded, r.record->>'by' as poster, (r.record->>'verified')::boolean as verified
  from ${schema}.entries e left join ${schema}.records r using (seq) left join (
    select book, key, min(ending) as ending, sum(taken) as taken from (
      select book, reverses as key, null as ending, ${total} as taken from ${schema}.entries e where reverses is not null
      union all
      select book, settles,
        case when exists (select from ${schema}.lines l where l.seq = e.seq) then 'settled' else 'released' end, null
      from ${schema}.entries e where settles is not null and (${isPart}) is not true
      union all
      select book, record->>'key', 'expired', null from ${schema}.records where type = 'expiry'
    ) followers group by book, key
  ) later on later.book = e.book and later.key = e.key left join (
    select book, key, sum(split_part(money, ' ', 1)::numeric) as amount
    from (${remainders(schema)}) newest, jsonb_array_elements_text(amounts) money group by book, key
  ) rest on rest.book = e.book and rest.key = e.key`;
};

export const bookViews = {
  held_lines: heldLines,
  named_accounts: namedAccounts,
  entry_details: entryDetails,
};

/**
 * As books/reads/items-left.ts: a reversal takes from the lines with its memo if they have so much, and otherwise from all
 * lines between the same two accounts, in their order.
 */
const linesLeft = (schema: string): string => {
  const pair = "book, key, debit, credit, currency";
  const reversals = `
    select e.book, e.reverses as key, l.credit as debit, l.debit as credit, l.currency, l.memo, l.amount
    from ${schema}.entries e join ${schema}.lines l using (seq) where e.reverses is not null`;
  const less = (amount: string, lines: string, taken: string): string =>
    `greatest(amount - amount, least(${amount}, sum(${amount}) over (${lines} order by line) - ${taken}))`;
  const named = "case when named <= sum(amount) over item then named else 0 end";
  const unnamed = "(coalesce(taken, 0) - sum(amount - kept) over pair)";
  return `
  select seq, book, key, line, debit, credit,
    coalesce(split_part(amounts->>(line - 1), ' ', 1)::numeric, ${less("kept", "pair", unnamed)}) as amount, currency
  from (
    select seq, ${pair}, line, amount, ${less("amount", "item", named)} as kept
    from ${schema}.lines left join (
      select ${pair}, memo, sum(amount) as named from (${reversals}) r group by ${pair}, memo
    ) by_memo using (${pair}, memo)
    window item as (partition by seq, ${pair}, memo)
  ) items join ${schema}.entry_details using (seq, book, key) left join (
    select ${pair}, sum(amount) as taken from (${reversals}) r group by ${pair}
  ) by_pair using (${pair}) left join (${remainders(schema)}) newest using (book, key)
  where state in ('posted', 'partly_reversed')
  window pair as (partition by ${pair})`;
};

/** To reverse a bounce also takes from every second entry that its `left` names, so their sums limit its lines. */
const reversibleLines = (schema: string): string => {
  const pair = "book, key, debit, credit, currency";
  return `
  select seq, book, key, line, debit, credit,
    greatest(amount - amount, least(amount, most + amount - sum(amount) over (partition by ${pair} order by line))) as amount,
    currency
  from (${linesLeft(schema)}) own left join (
    select book, bounce as key, debit, credit, currency, min(total) as most
    from (
      select book, record->>'key' as bounce, changed->>'key' as key
      from ${schema}.records, jsonb_array_elements(record->'left') with ordinality chain(changed, place)
      where type = 'entry' and place % 2 = 0
    ) above join (
      select ${pair}, sum(split_part(amounts->>(line - 1), ' ', 1)::numeric) as total
      from ${schema}.lines join (${remainders(schema)}) newest using (book, key) group by ${pair}
    ) totals using (book, key) group by book, bounce, debit, credit, currency
  ) limits using (${pair})`;
};

/** Only a hold that would lower an account counts as held. */
const accountBalances = (schema: string): string => `
  select book, account, type, currency, posted, held, posted - held as available from (
    select book, account, type, currency, sum(sign * posted) as posted,
      sum(case when sign * reserved < 0 then abs(reserved) else reserved - reserved end) as held
    from (
      select book, account, currency, amount as posted, amount - amount as reserved from ${schema}.postings
      union all
      select book, account, currency, amount - amount, side * amount
      from (select book, debit, credit, currency, amount from ${schema}.held_lines
        union all select book, debit, credit, currency, amount - amount from ${schema}.lines where hold) holds,
        lateral (values (debit, 1), (credit, -1)) sides(account, side)
    ) moves join ${schema}.named_accounts using (book, account),
      lateral (select case when type in ('asset', 'expense') then 1 else -1 end as sign) signed
    group by book, account, type, currency
  ) sums`;

/** A list is named by the `seq` of its first entry. */
const listEntries = (schema: string): string => `
  select seq, book, key, max(seq) filter (where position = 0) over (partition by book order by seq) as list,
    position, size
  from (
    select seq, book, record->>'key' as key,
      (record->'list'->>'position')::integer as position, (record->'list'->>'size')::integer as size
    from ${schema}.records where type = 'entry' and record->'list' is not null) placed`;

/** The feed works without these views. */
export const optionalViews = {
  reversible_lines: reversibleLines,
  account_balances: accountBalances,
  list_entries: listEntries,
  named_groups: namedGroups,
};

/** Before release 0.7.0, these had the same columns but ignored bounces. Today's definitions contain `bouncesMark`. */
export const renewedViews = { entry_details: entryDetails, reversible_lines: reversibleLines };
export const bouncesMark = "'left'";
