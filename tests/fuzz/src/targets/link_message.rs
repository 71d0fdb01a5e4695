//! Fuzzes messages between coordinator and worker, in both directions. Every message that decodes must round-trip.

use multibeam_model::link::{CoordinatorMessage, WorkerMessage};
use multibeam_model::remark::Remark;
use multibeam_proto::coordinator::v1 as wire;
use prost::Message as _;

pub(crate) fn check(data: &[u8]) -> bool {
    if serde_json::from_slice::<Remark>(data).is_ok() {
        return true;
    }
    let Some((&way, data)) = data.split_first() else { return false };
    if way & 1 == 0 {
        let Ok(read) = wire::WorkerMessage::decode(data) else { return false };
        let Ok(message) = WorkerMessage::try_from(read) else { return false };
        let again = wire::WorkerMessage::from(message.clone());
        assert_eq!(WorkerMessage::try_from(again), Ok(message));
    } else {
        let Ok(read) = wire::CoordinatorMessage::decode(data) else { return false };
        let Ok(message) = CoordinatorMessage::try_from(read) else { return false };
        let again = wire::CoordinatorMessage::from(message.clone());
        assert_eq!(CoordinatorMessage::try_from(again), Ok(message));
    }
    true
}
