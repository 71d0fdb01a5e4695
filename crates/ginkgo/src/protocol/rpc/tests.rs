use super::gob::define_struct;
use super::*;

const REQUEST: TypeId = 64;
const REPORT: TypeId = 65;

/// A stream that calls these methods, and then sends one report.
fn stream(methods: &[&str], report: &[u8]) -> BytesMut {
    let mut out = GobWriter::default();
    out.message(-REQUEST, &define_struct(REQUEST, "Request", &[("ServiceMethod", STRING)]));
    let fields = [("State", UINT), ("CapturedStdOutErr", STRING), ("Inner", REPORT)];
    out.message(-REPORT, &define_struct(REPORT, "SpecReport", &fields));
    for method in methods {
        out.message(REQUEST, &GobWriter::default().uint(1).bytes(method.as_bytes()).uint(0).0);
    }
    out.message(REPORT, report).0[..].into()
}

fn read(mut input: BytesMut) -> Result<(Call, ReceivedBody), RpcError> {
    Codec::new(1 << 20, NewerFieldsPolicy::Always).decode_call(&mut input).map(Option::unwrap)
}

#[test]
fn numbers_round_trip() {
    for number in [0, 1, -1, 63, 64, -65, 256, i64::MAX, i64::MIN] {
        assert_eq!(GobReader(&GobWriter::default().int(number).0).int().unwrap(), number);
    }
    assert_eq!(GobWriter::default().uint(256).int(-129).0, [0xfe, 1, 0, 0xfe, 1, 1]);
}

#[test]
fn a_call_without_an_argument_is_ignored() {
    let (call, body) = read(stream(&["Server.Abort", "Server.DidRun"], &[1, 16, 0])).unwrap();
    assert_eq!((call.path, &*body.bytes), ("/did-run", &br#"{"State":"failed","Inner":null}"#[..]));
}

#[test]
fn a_large_report_is_truncated() {
    let mut report = GobWriter::default();
    report.uint(2).bytes(&vec![b'x'; 2 << 20]).uint(0);
    let (_, body) = read(stream(&["Server.DidRun"], &report.0)).unwrap();
    assert!(body.cut_at.is_some() && body.bytes.len() < 1 << 20);
}

#[test]
fn input_that_no_known_ginkgo_sends_is_rejected() {
    let deep = [vec![3; 100_000], vec![0; 100_001]].concat();
    for (case, report) in
        [("state", &[1, 3, 0][..]), ("field", &[9, 1, 0]), ("end", &[1]), ("depth", &deep)]
    {
        assert!(
            matches!(read(stream(&["Server.DidRun"], report)), Err(RpcError::Malformed)),
            "{case}"
        );
    }
    let unknown = read(stream(&["Server.New"], &[0])).unwrap_err();
    assert_eq!(unknown.to_string(), "it sends a call of Server.New");
    let huge = read(GobWriter::default().uint(1 << 40).0[..].into());
    assert!(matches!(huge, Err(RpcError::Message(MessageError::TooLarge { .. }))));
}
