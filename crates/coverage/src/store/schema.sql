-- The tables of a store. Releases are numbers such as 1036 here, and names such as 1.36.0 in the views.
create table releases (release integer primary key, name text not null);
create table operations (
  id integer primary key, method text not null, path text not null, endpoint text not null, category text not null,
  k8s_group text not null, k8s_version text not null, k8s_kind text not null, k8s_action text not null,
  deprecated integer not null, custom integer not null, description text not null, unique (path, method));
create table served (release integer, operation integer, level text not null, primary key (release, operation)) without rowid;
create table exclusions (
  release integer, endpoint text, pending integer not null, reason text not null, link text not null,
  primary key (release, endpoint)) without rowid;
-- `promoted` is the release that promoted a test, `since` and `listed` are the oldest and the newest one that require it
-- by this name.
create table conformance_tests (
  codename text primary key, release text not null, promoted integer, listed integer not null,
  since integer not null) without rowid;
-- One row for each added log, by the name that the user gave it.
create table runs (
  id integer primary key, name text not null unique, release integer not null, requests integer not null,
  begins text not null, ends text not null);
create table agents (id integer primary key, useragent text not null unique, is_test integer not null, spec integer not null);
create table specs (id integer primary key, test text not null unique, conformance integer not null);
create table misses (id integer primary key, request text not null, reason text not null, unique (request, reason));
-- Requests with the same user agent and operation. Without an operation, `miss` says why. `spec` is the test that the
-- agent names, or for other agents the one that they are credited to.
create table hits (
  run integer, agent integer, operation integer, miss integer, spec integer, requests integer not null,
  audit_id text not null, verb text not null, path text not null,
  primary key (run, agent, operation, miss, spec)) without rowid;
create index hits_of_operation on hits (operation);
-- Namespaces of a run, and the spec that created them. Where others have as well, the spec is 0.
create table owners (run integer, namespace text, spec integer not null, primary key (run, namespace)) without rowid;
-- The requests that were counted, as numbers of 8 bytes. A minute may have several rows.
create table seen (minute integer not null, run integer not null, requests blob not null);
create index seen_of_minute on seen (minute);
pragma application_id = 0x4d62636f;
pragma user_version = 2;
