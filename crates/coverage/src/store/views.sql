-- Views with the names and columns of APISnoop's database. Columns after its own are at the end.
create view open_api as
select r.name as release, null as release_date, o.endpoint, s.level, o.category, o.path, o.k8s_group, o.k8s_version,
  o.k8s_kind, o.k8s_action, o.deprecated, o.description, null as spec, o.method, o.custom
from served s join releases r on r.release = s.release join operations o on o.id = s.operation;

create view audit_event as
select r.name as release, null as release_date, h.audit_id,
  case when s.operation is not null then o.endpoint end as endpoint,
  case when s.operation is null then coalesce(m.reason, 'not in this release') end as error,
  a.useragent, case when a.is_test then coalesce(t.test, '') end as test, a.is_test as test_hit,
  a.spec != 0 and t.conformance as conf_test_hit,
  json_object('auditID', h.audit_id, 'verb', h.verb, 'requestURI', h.path, 'userAgent', a.useragent) as data,
  u.name as source, h.requests, case when h.spec != a.spec then t.test end as credited_to
from hits h join runs u on u.id = h.run join releases r on r.release = u.release join agents a on a.id = h.agent
  left join operations o on o.id = h.operation
  left join served s on s.release = u.release and s.operation = h.operation
  left join misses m on m.id = h.miss left join specs t on t.id = h.spec;

create view endpoint_coverage as
with used as (
  select u.release, h.operation, max(a.is_test) as tested, max(a.spec != 0 and t.conformance) as conf_tested,
    json_group_array(distinct t.test) filter (where a.spec != 0) as tests, max(h.spec != a.spec) as credited
  from hits h join runs u on u.id = h.run join agents a on a.id = h.agent left join specs t on t.id = h.spec
  where h.operation != 0 group by u.release, h.operation)
select r.name as release, o.endpoint, s.level, o.category, o.path, o.description, o.k8s_kind as kind,
  o.k8s_version as version, o.k8s_group as "group", o.k8s_action as action, coalesce(c.tested, 0) as tested,
  coalesce(c.conf_tested, 0) as conf_tested, coalesce(c.tests, '[]') as tests, coalesce(c.credited, 0) as credited
from served s join releases r on r.release = s.release join operations o on o.id = s.operation
  left join used c on c.release = s.release and c.operation = s.operation
where not o.deprecated and not o.custom;

-- The newest release that has a log, or else the newest one.
create view newest as
select coalesce((select max(release) from runs), (select max(release) from served)) as release;

-- The conformance tests of the newest release, or of the last one before it whose list is known.
create view test as
with n as (select min(release, (select max(listed) from conformance_tests)) as release from newest)
select codename as testname, codename, (promoted / 1000) || '.' || (promoted % 1000) || '.0' as release,
  null as description, null as file
from conformance_tests, n where n.release between since and listed;

create view audit_event_test as
select distinct r.name as release, t.test, c.codename is not null as conformance_test, c.codename as testname,
  null as file, (c.promoted / 1000) || '.' || (c.promoted % 1000) || '.0' as promotion_release
from hits h join runs u on u.id = h.run join releases r on r.release = u.release join agents a on a.id = h.agent
  join specs t on t.id = a.spec left join conformance_tests c on c.codename = t.test;

create view ineligible_endpoint as
select endpoint, reason, link from exclusions where not pending and release = (select release from newest);

create view pending_eligible_endpoint as
select endpoint from exclusions where pending and release = (select release from newest);

create view eligible_endpoint as
select o.endpoint, s.operation,
  (select min(release) from served where operation = s.operation and level = 'stable') as first
from served s join operations o on o.id = s.operation
where s.release = (select release from newest) and s.level = 'stable' and not o.deprecated and not o.custom
  and o.endpoint not in (select endpoint from ineligible_endpoint);

create view eligible_endpoint_coverage as
with found as (
  select distinct h.operation, t.test, coalesce(c.promoted, u.release) as promoted
  from hits h join runs u on u.id = h.run join agents a on a.id = h.agent join specs t on t.id = a.spec
    left join conformance_tests c on c.codename = t.test
  where t.conformance)
select e.endpoint, (min(f.promoted) / 1000) || '.' || (min(f.promoted) % 1000) || '.0' as first_conformance_test,
  f.test, f.test as codename, null as file, format('%d.%d.0', e.first / 1000, e.first % 1000) as first_release,
  json_group_array(distinct format('%d.%d.0', f.promoted / 1000, f.promoted % 1000))
    filter (where f.promoted is not null) as all_test_releases,
  e.first, min(f.promoted) as first_test
from eligible_endpoint e left join found f on f.operation = e.operation group by e.operation;

create view new_endpoint as
select endpoint, first_release as release, first_test is not null as tested from eligible_endpoint_coverage;

-- The oldest release is left out: its operations may be older than it.
create view progress as
with e as materialized (select * from eligible_endpoint_coverage),
  n as materialized (select release from newest),
  t as materialized (select promoted from conformance_tests where listed = (select max(listed) from conformance_tests))
select r.name as release,
  (select count(*) from e where first = r.release) as new_endpoints,
  (select count(*) from t where promoted = r.release) as new_tests,
  (select count(*) from e where first = r.release and exists
    (select 1 from json_each(all_test_releases) where value = r.name)) as new_endpoints_promoted_with_tests,
  (select count(*) from e where first = r.release and first_test = r.release) as new_endpoints_covered_by_new_tests,
  (select count(*) from e where first = r.release and first_test < r.release) as new_endpoints_covered_by_old_tests,
  (select count(*) from e where first < r.release and first_test = r.release) as old_endpoints_covered_by_new_tests,
  (select count(*) from e where first <= r.release) as total_endpoints,
  (select count(*) from e where first <= r.release and first_test <= r.release) as total_tested_endpoints,
  (select count(*) from e where first = r.release and first_test is null) as endpoints_still_untested_today
from releases r, n
where r.release > (select min(release) from releases) and r.release <= n.release order by r.release;

create view coverage_per_release as
select release, new_endpoints, new_endpoints - endpoints_still_untested_today as tested,
  endpoints_still_untested_today as untested, total_tested_endpoints,
  total_endpoints - total_tested_endpoints as total_untested_endpoints, total_endpoints
from progress;

create view untested_stable_endpoint as
select c.*, c.endpoint in (select endpoint from eligible_endpoint) as eligible from endpoint_coverage c
where c.level = 'stable' and not c.tested
  and c.release = (select name from releases where release = (select release from newest));

create view endpoint_hit_by_new_test as
select a.useragent, o.endpoint,
  exists (select 1 from hits b join agents t on t.id = b.agent where b.operation = h.operation and t.is_test) as hit_by_ete,
  sum(h.requests) as hit_by_new_test
from hits h join agents a on a.id = h.agent join operations o on o.id = h.operation
where a.useragent like 'live%' group by a.useragent, h.operation;

create view projected_change_in_coverage as
with c as materialized (
  select endpoint, tested from endpoint_coverage
  where level = 'stable' and release = (select name from releases where release = (select release from newest))),
  n as (select count(*) as more from c where not tested and endpoint in (select endpoint from endpoint_hit_by_new_test))
select (select count(*) from c) as total_endpoints, (select sum(tested) from c) as old_coverage,
  (select sum(tested) from c) + more as new_coverage, more as change_in_number
from n;

create view describe_relations as
with of (name, description) as (values
  ('open_api', 'the operations of each release'),
  ('audit_event', 'requests with the same user agent and operation, with an example'),
  ('endpoint_coverage', 'which operations of each release tests use'),
  ('audit_event_test', 'the tests in the logs of each release'),
  ('test', 'the conformance tests of the newest release, with the release that promoted them'),
  ('ineligible_endpoint', 'stable operations that need no conformance test'),
  ('pending_eligible_endpoint', 'operations that need a conformance test later'),
  ('eligible_endpoint', 'stable operations that need a conformance test'),
  ('eligible_endpoint_coverage', 'the first conformance test of each of them'),
  ('new_endpoint', 'the release that added each of them'),
  ('progress', 'new operations, new tests, and paid debt of each release'),
  ('coverage_per_release', 'sums of the same'),
  ('untested_stable_endpoint', 'stable operations of the newest release that no test uses'),
  ('endpoint_hit_by_new_test', 'what user agents that begin with "live" use'),
  ('projected_change_in_coverage', 'how these would change the coverage'))
select * from of;

create view describe_columns as
select m.name as relation, c.name as "column" from sqlite_schema m join pragma_table_info(m.name) c
where m.type = 'view' order by m.name, c.cid;
