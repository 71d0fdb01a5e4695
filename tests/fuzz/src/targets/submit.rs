//! Fuzzes decoding a run that a user submits.

use multibeam_coordinator::spec::parse_run_spec;
use multibeam_proto::coordinator::v1::SubmitRequest;
use prost::Message as _;

pub(crate) fn check(data: &[u8]) -> bool {
    let is_spec = parse_run_spec(data).is_ok();
    let Ok(request) = SubmitRequest::decode(data) else { return is_spec };
    let Ok(spec) = parse_run_spec(&request.spec_json) else { return is_spec };
    let encoded = serde_json::to_vec(&spec).expect("it was read from JSON");
    assert_eq!(parse_run_spec(&encoded).expect("what was written is read"), spec);
    let _ =
        (spec.limits.worker_loss_timeout(), SubmitRequest::decode(&request.encode_to_vec()[..]));
    true
}
