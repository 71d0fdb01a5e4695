-- Makes the tables of format 2 from those of format 1, where `seen` had no run. Each minute goes to all runs that have
-- requests in it or around it.
create table seen_1 as select * from seen;
drop table seen;
create table seen (minute integer not null, run integer not null, requests blob not null);
create index seen_of_minute on seen (minute);
insert into seen
select s.minute, coalesce(u.id, 0), s.requests from seen_1 s left join runs u on s.minute between
  cast(replace(replace(replace(substr(u.begins, 1, 16), '-', ''), 'T', ''), ':', '') as integer) and
  cast(replace(replace(replace(substr(u.ends, 1, 16), '-', ''), 'T', ''), ':', '') as integer);
drop table seen_1;
alter table conformance_tests add column since integer not null default 0;
pragma user_version = 2;
