//! Fuzzes messages between coordinator and worker, in both directions. Every message that decodes must round-trip.

use multibeam_model::link::{CoordinatorMessage, WorkerMessage};
use multibeam_model::remark::Remark;
use multibeam_proto::coordinator::v1 as wire;
use prost::Message as _;

pub(crate) fn check(data: &[u8]) -> bool {
    if serde_json::from_slice::<Remark>(data).is_ok() {
        return true;
    }
    let Some((&direction, data)) = data.split_first() else { return false };
    if direction & 1 == 0 {
        let Ok(decoded) = wire::WorkerMessage::decode(data) else { return false };
        let Ok(message) = WorkerMessage::try_from(decoded) else { return false };
        let round_trip = wire::WorkerMessage::from(message.clone());
        assert_eq!(WorkerMessage::try_from(round_trip), Ok(message));
    } else {
        let Ok(decoded) = wire::CoordinatorMessage::decode(data) else { return false };
        let Ok(message) = CoordinatorMessage::try_from(decoded) else { return false };
        let round_trip = wire::CoordinatorMessage::from(message.clone());
        assert_eq!(CoordinatorMessage::try_from(round_trip), Ok(message));
    }
    true
}
