//! Deduplicates requests, so that an audit log can be added to the coverage store twice, or again after it has grown.
//!
//! Requests arrive in time order, so their hashes are grouped by minute. Only recently used minutes are in memory; the
//! others are in the database.

use std::collections::{BTreeMap, HashSet};
use std::hash::{BuildHasherDefault, Hasher};

use rusqlite::{Connection, params};

/// After this many requests are added or loaded, unused minutes are evicted from memory.
const EVICTION_INTERVAL: usize = 1 << 20;

/// Requests are already identified by well-distributed hashes, so they are not hashed again.
#[derive(Debug, Default)]
struct IdentityHasher(u64);

impl Hasher for IdentityHasher {
    fn finish(&self) -> u64 {
        self.0
    }

    fn write(&mut self, _: &[u8]) {
        unreachable!("only numbers are hashed");
    }

    fn write_u64(&mut self, number: u64) {
        self.0 = number;
    }
}

#[derive(Debug, Default)]
struct MinuteBucket {
    requests: HashSet<u64, BuildHasherDefault<IdentityHasher>>,
    /// The request hashes that are not yet in the database, as concatenated little-endian `u64`s.
    unsaved: Vec<u8>,
    used_since_last_save: bool,
}

/// The requests that were counted.
#[derive(Debug)]
pub(super) struct SeenRequests {
    /// The run that new requests belong to.
    run: i64,
    minutes: BTreeMap<i64, MinuteBucket>,
    /// How many requests were added or loaded since the last eviction.
    since_eviction: usize,
}

impl SeenRequests {
    /// Prepares to add requests to a run. Requests of all other runs also count as seen.
    pub(super) fn new(run: i64) -> Self {
        Self { run, minutes: BTreeMap::new(), since_eviction: 0 }
    }

    /// Adds a request. Returns whether it is new.
    pub(super) fn add(
        &mut self,
        database: &Connection,
        minute: i64,
        request: u64,
    ) -> rusqlite::Result<bool> {
        let bucket = match self.minutes.get_mut(&minute) {
            Some(bucket) => bucket,
            None => {
                let loaded = load(database, minute)?;
                // Loading a minute counts only partly. Otherwise each load of a very busy minute would trigger an
                // eviction, and two such minutes could keep evicting each other.
                self.since_eviction += loaded.requests.len().min(EVICTION_INTERVAL / 4);
                self.minutes.entry(minute).or_insert(loaded)
            }
        };
        bucket.used_since_last_save = true;
        let is_new = bucket.requests.insert(request);
        if is_new {
            bucket.unsaved.extend(request.to_le_bytes());
            self.since_eviction += 1;
        }
        if self.since_eviction >= EVICTION_INTERVAL {
            self.save(database)?;
        }
        Ok(is_new)
    }

    /// Writes the unsaved requests, and evicts minutes that were not used since the last call.
    pub(super) fn save(&mut self, database: &Connection) -> rusqlite::Result<()> {
        self.since_eviction = 0;
        let mut write = database.prepare("insert into seen values (?, ?, ?)")?;
        for (minute, bucket) in &mut self.minutes {
            if !bucket.unsaved.is_empty() {
                write.execute(params![minute, self.run, std::mem::take(&mut bucket.unsaved)])?;
            }
        }
        self.minutes.retain(|_, bucket| std::mem::take(&mut bucket.used_since_last_save));
        Ok(())
    }
}

fn load(database: &Connection, minute: i64) -> rusqlite::Result<MinuteBucket> {
    let mut read = database.prepare("select requests from seen where minute = ?")?;
    let rows: Vec<Vec<u8>> =
        read.query_map([minute], |row| row.get(0))?.collect::<Result<_, _>>()?;
    let numbers = rows.iter().flat_map(|bytes| bytes.as_chunks::<8>().0);
    Ok(MinuteBucket {
        requests: numbers.map(|bytes| u64::from_le_bytes(*bytes)).collect(),
        ..MinuteBucket::default()
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn minutes_are_evicted_even_if_no_request_is_new() {
        let database = Connection::open_in_memory().unwrap();
        database.execute_batch(super::super::SCHEMA_SQL).unwrap();
        for is_new in [true, false] {
            let mut seen = SeenRequests::new(1);
            for request in 0..3 * EVICTION_INTERVAL as u64 {
                let minute = (request / (EVICTION_INTERVAL as u64 / 8)).cast_signed();
                let request = request.wrapping_mul(0x9e37_79b9_7f4a_7c15);
                assert_eq!(seen.add(&database, minute, request).unwrap(), is_new);
                assert!(seen.minutes.len() < 20);
            }
            seen.save(&database).unwrap();
        }
    }
}
