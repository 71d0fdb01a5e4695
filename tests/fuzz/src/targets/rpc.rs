//! Fuzzes the requests that a suite process sends in Ginkgo's default protocol, and the replies, which use the types
//! that the process defined.

use bytes::BytesMut;
use multibeam_ginkgo::protocol::rpc::{Codec, NewerFields};
use multibeam_ginkgo::protocol::{Answer, Peer};

pub(crate) fn check(data: &[u8]) -> bool {
    let mut codec = Codec::new(1 << 16, NewerFields::IfRecent);
    let mut input = BytesMut::from(data);
    let mut peer = Peer::default();
    let mut all_are_read = !input.is_empty();
    loop {
        match codec.read(&mut input) {
            Ok(Some((call, body))) => {
                all_are_read &= peer.read(call.method, call.path, body.bytes.clone()).is_ok();
                let _ = codec.answer(call, Answer::Json(body.bytes));
            }
            Ok(None) => return all_are_read && input.is_empty(),
            Err(_) => return false,
        }
    }
}
