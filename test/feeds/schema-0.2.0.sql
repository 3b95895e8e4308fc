-- The tables and views that the feed of release 0.2.0 created. This file never changes.
create table feed (
  version integer primary key, cursor text, seq bigint not null
);
create table accounts (
  seq bigint not null, timestamp bigint not null, time timestamptz not null, id numeric(39) not null,
  ledger bigint not null, code integer not null, flags integer not null, user_data_128 numeric(39) not null,
  user_data_64 numeric(20) not null, user_data_32 bigint not null, primary key (id)
);
create table transfers (
  seq bigint not null, timestamp bigint not null, time timestamptz not null, id numeric(39) not null,
  debit_account_id numeric(39) not null, credit_account_id numeric(39) not null, amount numeric(39) not null,
  pending_id numeric(39) not null, timeout bigint not null, ledger bigint not null, code integer not null,
  flags integer not null, user_data_128 numeric(39) not null, user_data_64 numeric(20) not null,
  user_data_32 bigint not null, primary key (id)
);
create table expiries (
  seq bigint not null, timestamp bigint not null, time timestamptz not null, pending_id numeric(39) not null,
  primary key (pending_id)
);
create table records (
  seq bigint not null, timestamp bigint not null, time timestamptz not null, book text not null,
  type text not null, record jsonb not null, exact text, primary key (seq)
);
create table entries (
  seq bigint not null, book text not null, key text not null, date date not null, hold boolean not null,
  memo text, tags jsonb, settles text, reverses text, primary key (seq)
);
create table lines (
  seq bigint not null, book text not null, key text not null, date date not null, hold boolean not null,
  line integer not null, debit text not null, credit text not null, amount numeric not null,
  currency text not null, primary key (seq, line)
);

create view open_holds as
  select * from transfers t
  where flags & 2 <> 0
    and not exists (select from transfers e where e.pending_id = t.id and e.pending_id <> 0)
    and not exists (select from expiries e where e.pending_id = t.id);

create view balances as
  with moves as not materialized (
    select ledger, debit_account_id, credit_account_id, 0 as pending, amount as posted
      from transfers where flags & 10 = 0
    union all select ledger, debit_account_id, credit_account_id, amount, 0 from open_holds
  )
  select id, ledger, sum(a) as debits_pending, sum(b) as debits_posted,
    sum(c) as credits_pending, sum(d) as credits_posted
  from (
    select id, ledger, 0 as a, 0 as b, 0 as c, 0 as d from accounts
    union all select debit_account_id, ledger, pending, posted, 0, 0 from moves
    union all select credit_account_id, ledger, 0, 0, pending, posted from moves
  ) sides group by id, ledger;

create view postings as
  select seq, book, key, date, line, debit as account, amount, currency from lines where not hold
  union all select seq, book, key, date, line, credit, -amount, currency from lines where not hold;
