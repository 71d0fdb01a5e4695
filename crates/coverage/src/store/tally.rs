//! Counts audit log requests by user agent, operation, and test, and writes the counts to the coverage store.

use rusqlite::{Connection, OptionalExtension as _, Statement, params};

use super::seen::SeenRequests;
use crate::events::{BlockSummary, ExampleRequest, RequestKey};
use crate::interner::{Interner, Map};
use crate::user_agent;

/// How many different texts or counts are kept in memory.
const MAX_IN_MEMORY: usize = 100_000;

/// Requests that were counted, but not yet stored.
#[derive(Debug, Default)]
pub(super) struct RequestTally {
    interner: Interner,
    counts: Map<RequestKey, (u64, ExampleRequest)>,
    /// Maps each namespace to the spec that created it, both as interned ids. The spec is 0 if the creator was not a
    /// spec, or if there were several creators.
    namespace_owners: Map<u32, u32>,
    /// The total number of new requests.
    pub(super) requests: u64,
}

impl RequestTally {
    /// Counts the requests of a block that were not seen before.
    pub(super) fn add(
        &mut self,
        database: &Connection,
        seen: &mut SeenRequests,
        block: BlockSummary,
    ) -> rusqlite::Result<()> {
        let id_by_block_id: Vec<u32> =
            block.interner.texts().map(|text| self.interner.intern(text)).collect();
        let remap = |number: u32| id_by_block_id[number as usize];
        let mut counts = vec![0; block.keys.len()];
        for request in &block.requests {
            if seen.add(database, request.minute, request.identity_hash)? {
                counts[request.key_index] += 1;
            }
        }
        for ((key, example), count) in block.keys.into_iter().zip(counts) {
            if count > 0 {
                let key = RequestKey {
                    agent: remap(key.agent),
                    namespaces: key.namespaces.map(remap),
                    scheduled_spec: remap(key.scheduled_spec),
                    operation: key.operation.map_err(|(reason, request)| (reason, remap(request))),
                };
                self.counts.entry(key).or_insert((0, example)).0 += count;
                self.requests += count;
            }
        }
        for (namespace, creator) in block.created_namespaces {
            let owner = self.namespace_owners.entry(remap(namespace)).or_insert(remap(creator));
            if *owner != remap(creator) {
                *owner = 0;
            }
        }
        Ok(())
    }

    /// Whether it is time to store the counts.
    pub(super) fn is_full(&self) -> bool {
        self.interner.len() > MAX_IN_MEMORY || self.counts.len() > MAX_IN_MEMORY
    }

    /// Stores the counts for a run, and resets them. A request is attributed to the spec in its user agent, or else to
    /// the spec that was running at the time, or else to the spec that created its namespace. `operation_ids` maps the
    /// operation index in a [`RequestKey`] to its database id.
    pub(super) fn save(
        &mut self,
        database: &Connection,
        run: i64,
        operation_ids: &[i64],
    ) -> rusqlite::Result<()> {
        let mut ids = RowIds::new(database)?;
        self.save_namespace_owners(database, run)?;
        let owners = self.load_namespace_owners(database, run)?;
        let mut agents = Map::default();
        let mut write = database.prepare(
            "insert into hits values (?, ?, ?, ?, ?, ?, ?, ?, ?)
             on conflict do update set requests = requests + excluded.requests",
        )?;
        for (key, (count, example)) in self.counts.drain() {
            let text = self.interner.text(key.agent);
            let (agent, spec) = match agents.get(&key.agent) {
                Some(cached) => *cached,
                None => *agents.entry(key.agent).or_insert(ids.agent(text)?),
            };
            let owner =
                key.namespaces.iter().map(|namespace| owners[namespace]).find(|owner| *owner != 0);
            let spec = match (spec, key.scheduled_spec) {
                (0, 0) => owner.unwrap_or_default(),
                (0, scheduled) => ids.spec(self.interner.text(scheduled))?,
                _ => spec,
            };
            let (operation, unmatched) = match key.operation {
                Ok(index) => (operation_ids[index], 0),
                Err((unmatched, request)) => {
                    (0, ids.unmatched_request(self.interner.text(request), unmatched.reason())?)
                }
            };
            let ExampleRequest { audit_id, verb, path } = example;
            write.execute(params![
                run, agent, operation, unmatched, spec, count, audit_id, verb, path
            ])?;
        }
        self.interner = Interner::default();
        Ok(())
    }

    /// Stores which spec created which namespace. Returns whether any row changed.
    pub(super) fn save_namespace_owners(
        &mut self,
        database: &Connection,
        run: i64,
    ) -> rusqlite::Result<bool> {
        let mut ids = RowIds::new(database)?;
        let mut changed = 0;
        let mut write = database.prepare(
            "insert into owners values (?, ?, ?)
             on conflict do update set spec = 0 where spec not in (0, excluded.spec)",
        )?;
        for (namespace, owner) in self.namespace_owners.drain() {
            let spec = if owner == 0 { 0 } else { ids.spec(self.interner.text(owner))? };
            changed += write.execute(params![run, self.interner.text(namespace), spec])?;
        }
        Ok(changed > 0)
    }

    /// For each namespace in the counts, the spec that owns it, or 0. The owner may be known from the run's earlier
    /// logs.
    fn load_namespace_owners(
        &self,
        database: &Connection,
        run: i64,
    ) -> rusqlite::Result<Map<u32, i64>> {
        let mut read =
            database.prepare("select spec from owners where run = ? and namespace = ?")?;
        let namespaces = self.counts.keys().flat_map(|key| key.namespaces);
        let mut owners: Map<u32, i64> = namespaces.map(|namespace| (namespace, 0)).collect();
        for (namespace, owner) in &mut owners {
            let stored =
                read.query_row(params![run, self.interner.text(*namespace)], |row| row.get(0));
            *owner = stored.optional()?.unwrap_or_default();
        }
        Ok(owners)
    }
}

/// Looks up the row ids of user agents, specs, and unmatched requests, and inserts missing rows.
struct RowIds<'d> {
    agents: Statement<'d>,
    specs: Statement<'d>,
    misses: Statement<'d>,
}

impl<'d> RowIds<'d> {
    fn new(database: &'d Connection) -> rusqlite::Result<Self> {
        // The no-op updates are needed because `returning` yields nothing for an existing row with `do nothing`.
        let agents = "insert into agents (useragent, is_test, spec) values (?, ?, ?)
                      on conflict do update set spec = spec returning id";
        let specs = "insert into specs (test, conformance) values (?, ?)
                     on conflict do update set test = test returning id";
        let misses = "insert into misses (request, reason) values (?, ?)
                      on conflict do update set reason = reason returning id";
        Ok(Self {
            agents: database.prepare(agents)?,
            specs: database.prepare(specs)?,
            misses: database.prepare(misses)?,
        })
    }

    /// The ids of a user agent and of its spec.
    fn agent(&mut self, text: &str) -> rusqlite::Result<(i64, i64)> {
        let spec = user_agent::spec_in_agent(text).map_or(Ok(0), |text| self.spec(text))?;
        let id = self
            .agents
            .query_row(params![text, user_agent::is_suite_agent(text), spec], |row| row.get(0))?;
        Ok((id, spec))
    }

    fn spec(&mut self, text: &str) -> rusqlite::Result<i64> {
        self.specs.query_row(params![text, user_agent::is_conformance(text)], |row| row.get(0))
    }

    fn unmatched_request(&mut self, request: &str, reason: &str) -> rusqlite::Result<i64> {
        self.misses.query_row([request, reason], |row| row.get(0))
    }
}
