-- The tables of docs/guide/outbox.md.

-- The application's own rows.
create table payments (
  id text primary key,
  customer text not null,
  kind text not null,
  amount numeric not null
);

-- What the ledger should book. The entries of a row are booked together, or not at all.
create table outbox (
  id bigint generated always as identity primary key,
  key text not null unique check (key ~ '^[A-Za-z0-9_.:-]{1,200}$'),
  entries jsonb not null check (jsonb_array_length(entries) > 0),
  status text not null default 'waiting' check (status in ('waiting', 'booked', 'refused')),
  reason text
);
create index on outbox (id) where status = 'waiting';

-- The reader's one cursor, and its results.
create table feed (cursor text);
insert into feed values (null);

create table wallets (
  account text primary key,
  spent numeric not null default 0,
  low boolean not null default true -- A new wallet is empty, and has crossed nothing.
);

create table alerts (
  id text primary key,
  account text not null,
  balance text not null,
  sent boolean not null default false
);
create index on alerts (id) where not sent;
