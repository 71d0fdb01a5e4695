//! Fuzzes receiving the parts of a ledger snapshot, in any order. The first byte selects what the receiver already has,
//! and whether checksums are fixed up, without which nearly every part would be rejected.

use bytes::Bytes;
use multibeam_aggregator::peers::PeerConfig;
use multibeam_aggregator::peers::assemble::{SnapshotAssembler, Step};
use multibeam_aggregator::peers::sum::RunningChecksum;
use multibeam_aggregator::store::PeerIdentities;
use multibeam_ledger::node::disk::NodeId;
use multibeam_proto::aggregator::v1::InstallRequest;
use prost::Message as _;

pub(crate) fn check(data: &[u8]) -> bool {
    let Some((&flags, rest)) = data.split_first() else { return false };
    let mut sum = RunningChecksum::default();
    let mut requests = crate::parts::split(rest).into_iter().map_while(|part| {
        let mut request = InstallRequest::decode(part).ok()?;
        if let (true, Some(part)) = (flags & 1 == 0, &request.part) {
            request.sum = Bytes::copy_from_slice(&sum.add(part));
        }
        Some(request)
    });
    let config = PeerConfig::new(NodeId(2), "east", "", PeerIdentities::in_memory(2));
    let Some(first) = requests.next() else { return false };
    let Ok(mut assembler) = SnapshotAssembler::from_header(&config, first) else { return false };
    let mut last = u64::from(flags >> 1);
    assembler.skip_entries_up_to(last);
    let mut check = |entries: Vec<multibeam_ledger::node::disk::LogEntry>| {
        for entry in entries {
            assert!(entry.index > last);
            last = entry.index;
        }
    };
    for request in requests {
        match assembler.add_part(request) {
            Ok(Step::More) => {}
            Ok(Step::Stage(entries)) => check(entries),
            Ok(Step::All(whole)) => {
                check(whole.rest);
                assert!(last <= whole.message.snapshot_index().max(u64::from(flags >> 1)));
                return true;
            }
            Err(_) => return false,
        }
    }
    false
}
