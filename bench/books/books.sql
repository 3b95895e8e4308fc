-- Books for PostgreSQL with what the benchmark's entries use: keys whose content is compared, accounts that open by
-- pattern, minimums after each entry, a locked period, and indexes by key, date, tag and account.
--
-- PostgreSQL gets the lighter job. A refusal fails the whole set, a dated balance would have to sum its postings, and
-- there are no holds, reversals, foreign keys, or indexes by the ancestors of a name.

create table book (locked_through date not null);
insert into book values ('2024-12-31');

-- `sign` is 1 where debits raise the balance.
create table rules (pattern text primary key, sign smallint not null, minimum numeric);
insert into rules values ('bank', 1, null), ('wallets:%', -1, 0), ('merchants:%', -1, 0), ('income:fees', -1, null);

create table accounts (
  id bigint generated always as identity primary key,
  name text not null,
  currency text not null,
  sign smallint not null,
  minimum numeric,
  balance numeric not null default 0,
  unique (name, currency)
) with (fillfactor = 40);

create table entries (
  id bigint generated always as identity (cache 1000) primary key,
  key text not null unique,
  date date not null,
  recorded timestamptz not null default clock_timestamp(),
  poster text not null default current_user,
  content jsonb not null
);
create index on entries (date, id);

create table tags (name text, value text, date date, entry bigint, primary key (name, value, date, entry));

-- `spare` is how far the balance after the entry lies above the minimum.
create table postings (
  account bigint,
  date date,
  entry bigint,
  change numeric not null,
  balance numeric not null,
  spare numeric constraint below_minimum check (spare >= 0),
  primary key (account, date, entry)
);

create function open_account(new_name text, new_currency text) returns bigint language plpgsql as $$
declare
  opened bigint;
begin
  insert into accounts (name, currency, sign, minimum)
    select new_name, new_currency, sign, minimum from rules where new_name like pattern
    on conflict do nothing;
  select id into strict opened from accounts where name = new_name and currency = new_currency;
  return opened;
end $$;

-- Books a set with one insert for each table and one update for each account. Returns the balances after each entry.
-- The entries are inserted before the accounts are locked, so that concurrent sets overlap.
create function post_entries(given jsonb) returns table (entry bigint, account bigint, balance numeric)
language plpgsql set plan_cache_mode = force_generic_plan set enable_seqscan = off as $$
#variable_conflict use_column
declare
  created bigint;
  entry_ids bigint[];
  dates date[];
  account_ids bigint[];
  debits numeric[];
begin
  with added as (
    insert into entries (key, date, content)
      select key, (entry->>'date')::date, entry from jsonb_to_recordset(given) as g (key text, entry jsonb)
      on conflict (key) do nothing
      returning id, date, content
  ), tagged as (
    insert into tags select t.key, t.value, date, id from added, jsonb_each_text(content->'tags') t
  ), moves as (
    select id, date, name, split_part(amount, ' ', 2) as currency,
        sum(side * split_part(amount, ' ', 1)::numeric) as debit
      from added, jsonb_to_recordset(content->'lines') as l (debit text, credit text, amount text),
        lateral (values (debit, 1), (credit, -1)) as s (name, side)
      group by 1, 2, 3, 4
  )
  select (select count(*) from added), array_agg(id), array_agg(date), array_agg(debit), array_agg(coalesce(
      (select a.id from accounts a where a.name = m.name and a.currency = m.currency), open_account(name, currency)))
    into created, entry_ids, dates, debits, account_ids from moves m;

  if created < jsonb_array_length(given) then
    perform from jsonb_to_recordset(given) as g (key text, entry jsonb) join entries using (key) where content <> entry;
    if found then raise 'key_reused'; end if;
  end if;
  if (select locked_through from book) >= any (dates) then raise 'period_locked'; end if;
  if current_date < any (dates) then raise 'future_date'; end if;

  perform from accounts where id = any (account_ids) order by id for no key update;
  return query with moves as (
    select *, sum(debit) over (partition by account order by entry) as so_far
      from unnest(entry_ids, dates, account_ids, debits) as m (entry, date, account, debit)
  ), updated as (
    update accounts a set balance = balance + sign * total
      from (select account, sum(debit) as total from moves group by 1) t where a.id = t.account
  )
  insert into postings
    select account, date, entry, sign * debit, balance + sign * so_far, balance + sign * so_far - minimum
      from moves join accounts a on a.id = account
    returning entry, account, balance;
end $$;
