//! Fuzzes the requests that a suite process sends in Ginkgo's default protocol, and the replies, which use the types
//! that the process defined.

use bytes::BytesMut;
use multibeam_ginkgo::protocol::rpc::{Codec, NewerFieldsPolicy};
use multibeam_ginkgo::protocol::{Answer, PeerProtocol};

pub(crate) fn check(data: &[u8]) -> bool {
    let mut codec = Codec::new(1 << 16, NewerFieldsPolicy::IfRecent);
    let mut input = BytesMut::from(data);
    let mut peer = PeerProtocol::default();
    let mut all_decoded = !input.is_empty();
    loop {
        match codec.decode_call(&mut input) {
            Ok(Some((call, body))) => {
                all_decoded &= peer.read(call.method, call.path, body.bytes.clone()).is_ok();
                let _ = codec.encode_answer(call, Answer::Json(body.bytes));
            }
            Ok(None) => return all_decoded && input.is_empty(),
            Err(_) => return false,
        }
    }
}
