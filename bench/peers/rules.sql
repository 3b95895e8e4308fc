-- Shows that ledger.sql enforces its rules, because the workloads contain no transfer that fails. It runs on every fresh
-- cluster and leaves nothing behind.
begin;

create function number_id(number integer) returns uuid language sql
  return lpad(to_hex(number), 32, '0')::uuid;

-- Each transfer is {id, debit, credit, amount, pending id, flags}, on ledger 1.
create procedure expect(batch integer[], wanted text) language plpgsql as $$
declare
  got text;
begin
  select coalesce(string_agg(place || ' ' || reason, ', '), '') into got
    from (
      select array_agg(number_id(batch[i][1])) as ids, array_agg(number_id(batch[i][2])) as debits,
        array_agg(number_id(batch[i][3])) as credits, array_agg(batch[i][4]::bigint) as amounts,
        array_agg(number_id(nullif(batch[i][5], 0))) as pendings, array_agg(1) as ledgers,
        array_agg(1::smallint) as codes, array_agg(batch[i][6]::smallint) as flags
      from generate_subscripts(batch, 1) i
    ) given, create_transfers(ids, debits, credits, amounts, pendings, ledgers, codes, flags);
  if got <> wanted then raise 'batch % gave "%" instead of "%"', batch, got, wanted; end if;
  if exists (select from wrong_accounts) then raise 'batch % left wrong balances', batch; end if;
end $$;

insert into accounts (id, ledger, code, flags) values
  (number_id(1), 1, 1, 0), (number_id(2), 1, 1, 0), (number_id(3), 2, 1, 0),
  (number_id(4), 1, 1, 2), (number_id(5), 1, 1, 4);

call expect('{{1,1,2,10,0,0}, {2,2,1,3,0,2}}', '');
call expect('{{0,1,2,10,0,0}}', '1 id_must_not_be_zero');
call expect('{{1,1,2,10,0,0}, {3,1,2,1,0,0}}', '1 exists');
call expect('{{4,1,2,1,0,0}, {4,1,2,1,0,0}}', '2 exists');
call expect('{{5,1,1,1,0,0}}', '1 accounts_must_be_different');
call expect('{{5,1,2,-1,0,0}}', '1 invalid');
call expect('{{5,1,9,1,0,0}}', '1 account_not_found');
call expect('{{5,3,1,1,0,0}}', '1 wrong_ledger');
-- Only the order within the batch decides these.
call expect('{{5,4,1,7,0,0}, {6,1,4,7,0,0}}', '1 exceeds_limit');
call expect('{{7,1,4,1,0,0}, {8,4,1,8,0,2}}', '');
call expect('{{8,4,1,8,0,2}}', '1 exists');
call expect('{{9,4,1,1,0,0}}', '1 exceeds_limit');
call expect('{{9,1,5,1,0,0}}', '1 exceeds_limit');
call expect('{{9,0,0,0,8,4}}', '');
call expect('{{10,0,0,0,8,4}}', '1 pending_transfer_already_posted');
call expect('{{10,0,0,0,1,4}}', '1 pending_transfer_not_found');
call expect('{{10,1,2,5,0,2}, {11,0,0,0,10,4}}', '');
-- A broken chain leaves nothing, so its ids are free again.
call expect('{{12,1,2,1,0,1}, {13,4,1,1,0,0}, {14,1,2,1,0,0}}', '1 linked_event_failed, 2 exceeds_limit');
call expect('{{12,1,2,1,0,1}}', '1 linked_event_chain_open');
call expect('{{12,1,2,1,0,1}, {13,2,1,1,0,0}}', '');

rollback;
