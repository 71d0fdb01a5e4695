//! Opens the directory of a group's member, and decides what the members that the operator names mean for it.

use std::path::Path;

use multibeam_ledger::node::disk::{HardState, LogWrite};
use multibeam_model::binary;
use sha2::{Digest as _, Sha256};

use super::disk::{Disk as _, Identity};
use super::durable::Store;
use super::regroup::Members;
use super::{PeerIdentities, StoreError, replacement};

const MAX_SKIPPED_TERMS: u64 = 1 << 16;

/// The open directory of a member.
#[derive(Debug)]
pub struct MemberDirectory {
    /// The ledger.
    pub store: Store,
    /// The ids of the members' directories, and the origin of the ledger.
    pub identities: PeerIdentities,
    /// The stored members. `None` if the directory has no state yet.
    pub members: Option<Members>,
}

impl MemberDirectory {
    /// Opens or creates a directory. A new one is going to found a group with `founders`, or else to join one.
    ///
    /// `named` gives the stored members new addresses if it has the same numbers, and if no running member can still
    /// have the old ones. That is so for a sole member, and at the first start after a restore.
    ///
    /// # Errors
    /// If the directory is in use, has another format, or is damaged.
    pub fn open(
        dir: &Path,
        identity: &Identity,
        founders: Option<&Members>,
        named: Option<&Members>,
    ) -> Result<Self, StoreError> {
        let is_replaced = replacement::finish(dir)?;
        let mut store = Store::open(dir)?;
        if store.identity().is_some_and(|owner| owner != *identity) {
            // This start is going to fail, and must not count as the first one.
            return Ok(Self { store, identities: PeerIdentities::in_memory(0), members: None });
        }
        let mut members = store.members()?;
        let has_started = PeerIdentities::exist_in(dir);
        let mut origin = None;
        if let Some(members) =
            members.as_mut().filter(|members| members.contains_key(&identity.node))
            && (!has_started || members.len() == 1)
        {
            if let Some(named) =
                named.filter(|named| *named != members && named.keys().eq(members.keys()))
            {
                store.regroup(identity.clone(), named.clone())?;
                members.clone_from(named);
            }
            let record = &store.metadata.root_record;
            let last_entry =
                (record.last, record.terms.last().map_or(record.base.term, |(_, term)| *term));
            // A sole member need not agree with any other, so each copy of it can have its own origin.
            origin = Some(match members.len() {
                1 => multibeam_rt::random::bits(),
                _ => derive_origin(members, last_entry),
            });
        }
        if is_replaced || origin.is_some() {
            skip_terms(&mut store)?;
        }
        let identities = PeerIdentities::open(dir)?;
        if store.identity().is_none() {
            identities.set_origin(founders.map(|founders| derive_origin(founders, (0, 0))))?;
        } else if identities.origin().is_none() {
            identities.set_origin(origin)?;
        }
        Ok(Self { store, identities, members })
    }
}

/// Moves on by a random number of Raft terms. The directory may be an older copy, and clients recognize that by the terms
/// of its new entries, which must therefore differ from those that the original went on with. In a running group, this
/// would depose the leader.
fn skip_terms(store: &mut Store) -> Result<(), StoreError> {
    let stored = store.metadata.root_record.hard;
    let term = stored.term + 1 + multibeam_rt::random::bits() % MAX_SKIPPED_TERMS;
    let hard = Some(HardState { term, vote: 0, ..stored });
    store.write(&LogWrite { entries: Vec::new(), hard, sync: true })
}

/// An origin on which members agree without having met, if their logs end with the same index and term.
fn derive_origin(members: &Members, last_entry: (u64, u64)) -> u64 {
    let digest = Sha256::digest(binary::append(Vec::new(), &(members, last_entry)));
    u64::from_le_bytes(*digest.first_chunk().expect("a SHA-256 has 32 bytes"))
}
