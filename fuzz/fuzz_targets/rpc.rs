//! What a suite process sends in Ginkgo's default protocol, and the answers in the types that it has defined.
#![no_main]

use bytes::BytesMut;
use libfuzzer_sys::fuzz_target;
use multibeam_fuzz as _;
use multibeam_ginkgo::protocol::rpc::{Codec, NewerFields};
use multibeam_ginkgo::protocol::{Answer, Peer};

fuzz_target!(|data: &[u8]| {
    let mut codec = Codec::new(1 << 16, NewerFields::IfRecent);
    let (mut input, mut peer) = (BytesMut::from(data), Peer::default());
    while let Ok(Some((call, body))) = codec.read(&mut input) {
        let _ = peer.read(call.method, call.path, body.bytes.clone());
        let _ = codec.answer(call, Answer::Json(body.bytes));
    }
});
