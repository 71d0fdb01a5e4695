//! Tests that corrupt peer messages are either parsed or refused, and never cause a panic.

use std::collections::BTreeMap;

use bytes::Bytes;
use multibeam_aggregator::peers::PeerConfig;
use multibeam_aggregator::peers::assemble::{SnapshotAssembler, Step};
use multibeam_aggregator::store::PeerIdentities;
use multibeam_ledger::node::disk::{EntryKind, LogEntry, NodeId, ReadLog};
use multibeam_ledger::node::envelope::ReceivedMessage;
use multibeam_ledger::node::io::Input;
use multibeam_ledger::node::members::Member;
use multibeam_ledger::node::{Node, NodeConfig, initial_disk_contents};
use multibeam_model::Moment;
use proptest::prelude::*;
use prost::Message as _;

use super::refusals::{parts, with_checksums};

struct EmptyLog;

impl ReadLog for EmptyLog {
    fn entry(&self, _: u64) -> Result<Option<LogEntry>, Box<dyn std::error::Error + Send + Sync>> {
        Ok(None)
    }
}

/// The messages that a member of a group of three sends while it asks for votes.
fn real_messages() -> Vec<Bytes> {
    let members: BTreeMap<_, _> =
        (1..=3).map(|id| (NodeId(id), Member { address: format!("https://{id}") })).collect();
    let recovered = initial_disk_contents(&members);
    let config = NodeConfig::new(NodeId(1), 1);
    let mut node = Node::new(config, &recovered, EmptyLog).unwrap();
    let mut messages = Vec::new();
    for _ in 0..100 {
        node.handle(Moment::default(), Input::Tick).unwrap();
        while let Some(work) = node.work().unwrap() {
            messages.extend(work.send.into_iter().map(|out| out.message));
            messages.extend(node.written().unwrap().send.into_iter().map(|out| out.message));
        }
    }
    assert!(!messages.is_empty());
    messages
}

/// Changes, cuts, and repeats bytes.
fn damage() -> impl Strategy<Value = Vec<(prop::sample::Index, u8, u8)>> {
    prop::collection::vec((any::<prop::sample::Index>(), 0..4_u8, any::<u8>()), 1..6)
}

fn apply(bytes: &[u8], damage: &[(prop::sample::Index, u8, u8)]) -> Vec<u8> {
    let mut bytes = bytes.to_vec();
    for (offset, kind, byte) in damage {
        let offset = offset.index(bytes.len() + 1);
        match kind {
            0 if offset < bytes.len() => bytes[offset] = *byte,
            1 => bytes.truncate(offset),
            2 => bytes.insert(offset, *byte),
            _ => {
                let again = bytes[offset..].to_vec();
                bytes.extend(again);
            }
        }
    }
    bytes
}

proptest! {
    #[test]
    fn damaged_messages_of_raft(which in any::<prop::sample::Index>(), damage in damage()) {
        let messages = real_messages();
        let _ = ReceivedMessage::decode(&apply(&messages[which.index(messages.len())], &damage).into());
    }

    #[test]
    fn damaged_parts_of_a_state(
        which in any::<prop::sample::Index>(),
        damage in damage(),
        right_sums in any::<bool>(),
    ) {
        let config = PeerConfig::new(NodeId(2), crate::rig::GROUP, "", PeerIdentities::in_memory(2));
        let mut requests = with_checksums(parts());
        let which = which.index(requests.len());
        let bytes = apply(&requests[which].encode_to_vec(), &damage);
        let Ok(changed) = multibeam_proto::aggregator::v1::InstallRequest::decode(&*bytes) else {
            return Ok(());
        };
        let same = changed == requests[which];
        requests[which] = changed;
        if right_sums {
            let parts = requests.into_iter().map(|request| request.part).collect::<Option<_>>();
            let Some(parts) = parts else { return Ok(()) };
            requests = with_checksums(parts);
        }
        let mut requests = requests.into_iter();
        let begun = SnapshotAssembler::from_header(&config, requests.next().unwrap());
        let Ok(mut assembler) = begun else { return Ok(()) };
        assembler.skip_entries_up_to(2);
        for request in requests {
            match assembler.add_part(request) {
                Ok(Step::More | Step::Stage(_)) => {}
                // With recomputed checksums, a damaged transfer may be accepted, but never with a partial state.
                Ok(Step::All(whole)) => {
                    prop_assert!(same || right_sums);
                    prop_assert_eq!(&whole.state[..], b"the state");
                    prop_assert!(whole.rest.windows(2).all(|two| two[0].index < two[1].index));
                    prop_assert!(whole.rest.iter().all(|e| e.kind == EntryKind::Command
                        || e.kind == EntryKind::Members));
                    return Ok(());
                }
                Err(_) => return Ok(()),
            }
        }
    }
}
