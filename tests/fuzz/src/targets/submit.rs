//! Fuzzes decoding a run that a user submits.

use multibeam_coordinator::spec::read_spec;
use multibeam_proto::coordinator::v1::SubmitRequest;
use prost::Message as _;

pub(crate) fn check(data: &[u8]) -> bool {
    let is_spec = read_spec(data).is_ok();
    let Ok(request) = SubmitRequest::decode(data) else { return is_spec };
    let Ok(spec) = read_spec(&request.spec_json) else { return is_spec };
    let again = serde_json::to_vec(&spec).expect("it was read from JSON");
    assert_eq!(read_spec(&again).expect("what was written is read"), spec);
    let _ =
        (spec.limits.worker_loss_timeout(), SubmitRequest::decode(&request.encode_to_vec()[..]));
    true
}
