//! Replaces the ledger of a running member with a backup.
//!
//! The backup is restored into the subdirectory `NEXT.new`. Renaming that to `NEXT` decides the replacement, and the
//! next start moves its files into place. So a crash at any point leaves either ledger, whole.

use std::fs;
use std::io::Read;
use std::path::{Path, PathBuf};

use multibeam_ledger::node::disk::{EntryKind, LogEntry, LogWrite};
use multibeam_model::command::{Change, Command};
use multibeam_model::{Epoch, Timestamp};

use super::backup_format::bad_backup;
use super::dir::{DataDirectory, REPLACEMENT, io_error, remove_directory, rename};
use super::disk::{Disk as _, Identity};
use super::durable::Store;
use super::peer_identities::IDS_FILE_NAME;
use super::regroup::Members;
use super::{PeerIdentities, StoreError, restore};

const PREPARED: &str = "NEXT.new";

/// What a replacement moves into place.
const PARTS: [&str; 3] = ["log", "MARK", IDS_FILE_NAME];

/// The active coordinator of a restored ledger, until a real one takes over.
const NO_COORDINATOR: &str = "none since the restore";

/// A restored and verified backup beside a member's ledger. Dropping it deletes it.
#[derive(Debug)]
pub(crate) struct Replacement {
    prepared: PathBuf,
}

impl Replacement {
    /// Restores a backup of any group for the member in `dir`, as one of `members`.
    pub(crate) fn prepare(
        backup: impl Read,
        dir: &Path,
        identity: Identity,
        members: Members,
    ) -> Result<Self, StoreError> {
        let replacement = Self { prepared: dir.join(PREPARED) };
        remove_directory(&replacement.prepared)?;
        if restore(backup, &replacement.prepared, None)?.base == 0 {
            return Err(bad_backup("its member never got a state from its group"));
        }
        Store::open_existing(&replacement.prepared)?.regroup(identity, members)?;
        Ok(replacement)
    }

    /// Makes the backup the ledger from the next start on. The ledger gets `origin`, and an epoch above `epoch`, so that
    /// coordinators and workers that knew the old ledger see a takeover. All members need the same values.
    ///
    /// Runs that have not ended are cancelled at `now`. They may have been cancelled since the backup, their clusters may
    /// have changed, and their workers may rely on reports that the backup lacks.
    pub(crate) fn decide(
        self,
        identities: &PeerIdentities,
        origin: u64,
        (epoch, now): (Epoch, Timestamp),
    ) -> Result<(), StoreError> {
        let mut store = Store::open_existing(&self.prepared)?;
        // Only a claim raises the epoch without changing the meaning of the entries before it. Equal ones count once.
        let claims = (0..=epoch.0).map(|number| Command::Claim {
            coordinator: NO_COORDINATOR.to_owned(),
            at: Timestamp(now.0.saturating_add_unsigned(number)),
            take_over: true,
        });
        let cancel = Change::Cancel { by: "a restore".to_owned(), force: true, at: now };
        let cancels = store
            .unfinished_runs()?
            .into_iter()
            .map(|run| Command::Run { run, change: cancel.clone() });
        let record = &store.metadata.root_record;
        let entries =
            (record.last + 1..).zip(claims.chain(cancels)).map(|(index, command)| LogEntry {
                index,
                term: record.hard.term,
                kind: EntryKind::Command,
                data: command.encode().into(),
            });
        store.write(&LogWrite { entries: entries.collect(), hard: None, sync: true })?;
        drop(store);
        identities.copy_with_origin(&self.prepared, origin)?;
        rename(&self.prepared, &self.prepared.with_file_name(REPLACEMENT))
    }
}

impl Drop for Replacement {
    fn drop(&mut self) {
        // If this fails, the next start deletes it.
        let _ = remove_directory(&self.prepared);
    }
}

/// Completes a replacement that was decided, and deletes one that was not. Returns whether it was decided.
pub(super) fn finish(dir: &Path) -> Result<bool, StoreError> {
    let prepared = dir.join(PREPARED);
    let decided = dir.join(REPLACEMENT);
    let is_decided = decided.exists();
    if !prepared.exists() && !is_decided {
        return Ok(false);
    }
    let _lock = DataDirectory::open_restored(dir)?;
    for name in PARTS {
        let new = decided.join(name);
        let old = dir.join(name);
        if fs::exists(&new).map_err(|error| io_error("read", &new, error))? {
            if old.is_dir() {
                remove_directory(&old)?;
            }
            rename(&new, &old)?;
        }
    }
    remove_directory(&prepared)?;
    remove_directory(&decided).map(|()| is_decided)
}

#[cfg(test)]
#[allow(clippy::unwrap_used, reason = "a failed test may panic")]
mod tests {
    use multibeam_ledger::node::disk::NodeId;
    use multibeam_ledger::node::initial_disk_contents;
    use multibeam_ledger::node::members::Member;

    use super::*;
    use crate::store::{MemberDirectory, backup};

    #[test]
    fn a_crash_at_any_point_of_a_decided_replacement_leaves_the_new_ledger() {
        let identity = Identity { node: NodeId(1), group: "g".to_owned() };
        let members = Members::from([(identity.node, Member { address: "a".to_owned() })]);
        for moved in 0..=PARTS.len() {
            let temp = tempfile::tempdir().unwrap();
            let open =
                || MemberDirectory::open(temp.path(), &identity, Some(&members), None).unwrap();
            let MemberDirectory { mut store, identities, .. } = open();
            let founding = initial_disk_contents(&members);
            store.found(&identity, &founding.base, &founding.state).unwrap();
            drop(store);
            let mut bytes = Vec::new();
            backup(temp.path(), &mut bytes).unwrap();
            let replacement =
                Replacement::prepare(&bytes[..], temp.path(), identity.clone(), members.clone());
            replacement.unwrap().decide(&identities, 7, (Epoch(2), Timestamp(1))).unwrap();
            // The old log is deleted first.
            fs::remove_dir_all(temp.path().join("log")).unwrap();
            for name in &PARTS[..moved] {
                fs::rename(temp.path().join(REPLACEMENT).join(name), temp.path().join(name))
                    .unwrap();
            }
            assert!(matches!(backup(temp.path(), Vec::new()), Err(StoreError::Unfinished { .. })));
            let MemberDirectory { store, identities, .. } = open();
            assert_eq!(
                (store.recovered().unwrap().last, identities.origin()),
                (founding.last + 3, Some(7))
            );
        }
    }
}
