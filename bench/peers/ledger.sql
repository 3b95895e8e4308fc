-- A ledger for PostgreSQL with the rules that the benchmark's workloads need: unique ids, existing accounts of one
-- ledger, balance limits, pending transfers and their posts, and linked chains. A rejected transfer or chain changes
-- nothing and does not affect the rest of its batch.
--
-- Where the two databases differ, PostgreSQL gets the lighter job: 64-bit amounts, and no balance history, timeouts,
-- voids or memory of failed ids. The functions check the accounts, so there are no foreign keys.

-- Flags: 2 is debits_must_not_exceed_credits, 4 is credits_must_not_exceed_debits.
-- Balances are in no index and pages have room, so every update is a heap-only tuple.
create table accounts (
  id uuid primary key,
  debits_pending bigint not null default 0,
  debits_posted bigint not null default 0,
  credits_pending bigint not null default 0,
  credits_posted bigint not null default 0,
  ledger integer not null,
  code smallint not null,
  flags smallint not null default 0
) with (fillfactor = 40);

-- Flags: 2 is pending, 4 is post_pending_transfer.
create table transfers (
  id uuid primary key,
  debit_account_id uuid not null,
  credit_account_id uuid not null,
  amount bigint not null,
  created timestamptz not null default clock_timestamp(),
  ledger integer not null,
  code smallint not null,
  flags smallint not null,
  pending_id uuid,
  user_data_128 uuid,
  user_data_64 bigint,
  user_data_32 integer
);

-- The same queries as Pacioli's indexes serve. Neither database indexes user data that is not set.
create index on transfers (debit_account_id, created);
create index on transfers (credit_account_id, created);
create index on transfers (ledger, code, created);
create index on transfers (user_data_128, created) where user_data_128 is not null;
create index on transfers (user_data_64, created) where user_data_64 is not null;
create index on transfers (user_data_32, created) where user_data_32 is not null;
-- A pending transfer is posted once.
create unique index on transfers (pending_id) where pending_id is not null;

-- One transfer. Returns null if it was created, and otherwise the reason.
-- A post names only its id and the pending transfer, and moves the whole amount.
create function create_transfer(
  new_id uuid, debit uuid, credit uuid, amount bigint, pending uuid,
  new_ledger integer, new_code smallint, new_flags smallint, order_id uuid default null
) returns text language plpgsql as $$
declare
  low accounts;
  high accounts;
  d accounts;
  c accounts;
  held bigint := 0;
  posted bigint := 0;
begin
  if new_id = '00000000-0000-0000-0000-000000000000' then return 'id_must_not_be_zero'; end if;
  if new_flags = 4 then
    select t.debit_account_id, t.credit_account_id, t.amount, t.ledger, t.code
      into debit, credit, amount, new_ledger, new_code
      from transfers t where t.id = pending and t.flags = 2;
    if not found then return 'pending_transfer_not_found'; end if;
    held := -amount;
    posted := amount;
  elsif new_flags not in (0, 2) or pending is not null or amount < 0 or new_code = 0 then
    return 'invalid';
  elsif debit = credit then
    return 'accounts_must_be_different';
  elsif new_flags = 2 then
    held := amount;
  else
    posted := amount;
  end if;

  -- Locks are taken in the order of ids, so that transactions do not deadlock.
  select * into low from accounts where id = least(debit, credit) for no key update;
  select * into high from accounts where id = greatest(debit, credit) for no key update;
  if debit < credit then d := low; c := high; else d := high; c := low; end if;
  if d.id is null or c.id is null then return 'account_not_found'; end if;
  if d.ledger <> new_ledger or c.ledger <> new_ledger then return 'wrong_ledger'; end if;
  if d.flags & 2 <> 0 and d.debits_pending + d.debits_posted + held + posted > d.credits_posted
    or c.flags & 4 <> 0 and c.credits_pending + c.credits_posted + held + posted > c.debits_posted
  then
    -- A retry of a created transfer must not look like a failure.
    perform from transfers where id = new_id;
    return case when found then 'exists' else 'exceeds_limit' end;
  end if;

  insert into transfers (id, debit_account_id, credit_account_id, amount, pending_id, ledger, code, flags, user_data_128)
    values (new_id, debit, credit, amount, pending, new_ledger, new_code, new_flags, order_id)
    on conflict do nothing;
  if not found then
    perform from transfers where id = new_id;
    return case when found then 'exists' else 'pending_transfer_already_posted' end;
  end if;
  update accounts set debits_pending = debits_pending + held, debits_posted = debits_posted + posted
    where id = debit;
  update accounts set credits_pending = credits_pending + held, credits_posted = credits_posted + posted
    where id = credit;
  return null;
end $$;

-- A batch. Returns a row for each transfer that was not created. Flag 1 links a transfer to the next one.
--
-- It first tries the batch as a set: one insert, and one update per account. The inserts come before the locks, so that
-- concurrent batches overlap. If any transfer fails, or the result could depend on the order within the batch, it rolls
-- back and takes the transfers one by one. The benchmark's workloads never need that.
create function create_transfers(
  ids uuid[], debits uuid[], credits uuid[], amounts bigint[], pendings uuid[],
  ledgers integer[], codes smallint[], flag_sets smallint[], orders uuid[] default null
) returns table (place bigint, reason text) language plpgsql as $$
declare
  inserted bigint;
  updated bigint;
  moved uuid[];
  moved_ledgers integer[];
  debits_held bigint[];
  debits_done bigint[];
  credits_held bigint[];
  credits_done bigint[];
  chain_first integer := 1;
  failed integer;
  failure text;
begin
  begin
    if flag_sets[cardinality(ids)] & 1 = 1 then raise check_violation; end if;
    with given as (
      select unnest(ids) as id, unnest(debits) as debit, unnest(credits) as credit, unnest(amounts) as amount,
        unnest(pendings) as pending, unnest(ledgers) as ledger, unnest(codes) as code,
        unnest(flag_sets) & ~1 as flags, unnest(orders) as order_id
    ), created as (
      insert into transfers
        (id, debit_account_id, credit_account_id, amount, pending_id, ledger, code, flags, user_data_128)
      select * from (
        select * from given
          where flags in (0, 2) and pending is null and amount >= 0 and code <> 0 and debit <> credit
        union all
        select g.id, t.debit_account_id, t.credit_account_id, t.amount, g.pending, t.ledger, t.code, g.flags, g.order_id
          from given g, lateral (select * from transfers where id = g.pending and flags = 2 limit 1) t
          where g.flags = 4
      ) valid where id <> '00000000-0000-0000-0000-000000000000'
      returning debit_account_id, credit_account_id, ledger,
        case flags when 2 then amount when 4 then -amount else 0 end as held,
        case flags when 2 then 0 else amount end as done
    ), sums as (
      select account, ledger, sum(dh)::bigint as dh, sum(dd)::bigint as dd, sum(ch)::bigint as ch, sum(cd)::bigint as cd
      from (
        select debit_account_id, ledger, held, done, 0::bigint, 0::bigint from created
        union all
        select credit_account_id, ledger, 0, 0, held, done from created
      ) sides (account, ledger, dh, dd, ch, cd)
      group by account, ledger
    )
    select (select count(*) from created), array_agg(account), array_agg(ledger),
        array_agg(dh), array_agg(dd), array_agg(ch), array_agg(cd)
      into inserted, moved, moved_ledgers, debits_held, debits_done, credits_held, credits_done
      from sums;

    perform from accounts where id = any (moved) order by id for no key update;
    -- A limit that holds without the batch's movements in the other direction holds in any order.
    update accounts a set
        debits_pending = a.debits_pending + m.dh, debits_posted = a.debits_posted + m.dd,
        credits_pending = a.credits_pending + m.ch, credits_posted = a.credits_posted + m.cd
      from unnest(moved, moved_ledgers, debits_held, debits_done, credits_held, credits_done)
        as m (account, ledger, dh, dd, ch, cd)
      where a.id = m.account and a.ledger = m.ledger
        and (a.flags & 2 = 0 or a.debits_pending + a.debits_posted + m.dh + m.dd <= a.credits_posted)
        and (a.flags & 4 = 0 or a.credits_pending + a.credits_posted + m.ch + m.cd <= a.debits_posted);
    get diagnostics updated = row_count;
    if inserted = cardinality(ids) and updated = cardinality(moved) then return; end if;
    raise check_violation;
  exception when check_violation or unique_violation then
    null;
  end;

  perform from accounts
    where id = any (debits || credits || array(
      select unnest(array[debit_account_id, credit_account_id]) from transfers where id = any (pendings)))
    order by id for no key update;
  for chain_last in 1 .. cardinality(ids) loop
    continue when flag_sets[chain_last] & 1 = 1 and chain_last < cardinality(ids);
    begin
      for at in chain_first .. chain_last loop
        failed := at;
        failure := case when at = chain_last and flag_sets[at] & 1 = 1 then 'linked_event_chain_open'
          else create_transfer(ids[at], debits[at], credits[at], amounts[at], pendings[at], ledgers[at], codes[at],
            (flag_sets[at] & ~1)::smallint, orders[at]) end;
        if failure is not null then raise check_violation; end if;
      end loop;
    exception when check_violation then
      return query select n::bigint, case n when failed then failure else 'linked_event_failed' end
        from generate_series(chain_first, chain_last) n;
    end;
    chain_first := chain_last + 1;
  end loop;
end $$;

-- Accounts whose balances differ from the sums of their transfers. Must be empty.
create view wrong_accounts as
  with moves as (
    select debit_account_id, credit_account_id,
      case flags when 2 then amount when 4 then -amount else 0 end as held,
      case flags when 2 then 0 else amount end as done
    from transfers
  )
  select id from accounts
    full join (select debit_account_id as id, sum(held) as dh, sum(done) as dd from moves group by 1) d using (id)
    full join (select credit_account_id as id, sum(held) as ch, sum(done) as cd from moves group by 1) c using (id)
  where (debits_pending, debits_posted, credits_pending, credits_posted)
    is distinct from (coalesce(dh, 0), coalesce(dd, 0), coalesce(ch, 0), coalesce(cd, 0));
