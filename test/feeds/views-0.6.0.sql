-- The two views of release 0.6.0 that ignore bounces. An operator has given the first an option.
create view entry_details with (security_barrier) as
  select e.seq, e.book, e.key, e.date, e.hold, e.memo, e.tags, e.settles, e.reverses, e.action, e.force,
    case
      when r.record->>'undone' = 'true' then 'undone'
      when e.hold then coalesce(later.ending, 'held')
      when e.action in ('release-part', 'increase') then 'adjusted'
      when later.taken is null then 'posted'
      when later.taken = (select coalesce(sum(amount), 0) from lines l where l.seq = e.seq) then 'reversed'
      when later.taken > 0 then 'partly_reversed'
      else 'posted'
    end as state,
    r.time as recorded, r.record->>'by' as poster, (r.record->>'verified')::boolean as verified
  from entries e left join records r using (seq) left join (
    select book, key, min(ending) as ending, sum(taken) as taken from (
      select book, reverses as key, null as ending, (select coalesce(sum(amount), 0) from lines l where l.seq = e.seq) as taken from entries e where reverses is not null
      union all
      select book, settles,
        case when exists (select from lines l where l.seq = e.seq) then 'settled' else 'released' end, null
      from entries e where settles is not null and (e.action in ('capture-part', 'release-part', 'increase')) is not true
      union all
      select book, record->>'key', 'expired', null from records where type = 'expiry'
    ) followers group by book, key
  ) later on later.book = e.book and later.key = e.key;

create view reversible_lines as
  select seq, book, key, line, debit, credit, greatest(amount - amount, least(kept, sum(kept) over (pair order by line) - (coalesce(taken, 0) - sum(amount - kept) over pair))) as amount, currency
  from (
    select seq, book, key, debit, credit, currency, line, amount, greatest(amount - amount, least(amount, sum(amount) over (item order by line) - case when named <= sum(amount) over item then named else 0 end)) as kept
    from lines left join (
      select book, key, debit, credit, currency, memo, sum(amount) as named from (
    select e.book, e.reverses as key, l.credit as debit, l.debit as credit, l.currency, l.memo, l.amount
    from entries e join lines l using (seq) where e.reverses is not null) r group by book, key, debit, credit, currency, memo
    ) by_memo using (book, key, debit, credit, currency, memo)
    window item as (partition by seq, book, key, debit, credit, currency, memo)
  ) items join entry_details using (seq, book, key) left join (
    select book, key, debit, credit, currency, sum(amount) as taken from (
    select e.book, e.reverses as key, l.credit as debit, l.debit as credit, l.currency, l.memo, l.amount
    from entries e join lines l using (seq) where e.reverses is not null) r group by book, key, debit, credit, currency
  ) by_pair using (book, key, debit, credit, currency)
  where state in ('posted', 'partly_reversed')
  window pair as (partition by book, key, debit, credit, currency);
