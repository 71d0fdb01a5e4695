//! Ginkgo's default protocol: Go's `net/rpc` with gob, on one connection for each process.
//!
//! It has the same requests as the HTTP protocol. So [`Codec`] turns each call into the method, path, and JSON body that
//! the process would have sent by HTTP, and each [`Answer`] back into gob. Calls can be answered in any order.

mod from_json;
mod gob;
mod schema;
mod to_json;

use std::collections::BTreeSet;
use std::ops::Range;

use bytes::{Buf as _, Bytes, BytesMut};
use thiserror::Error;

use self::gob::{
    BOOL, BYTES, GobReader, GobWriter, INT, STRING, TypeId, TypeKind, TypeRegistry, UINT,
};
use self::to_json::JsonWriter;
use super::{Answer, BodyBuffer, MessageError, PeerProtocol, ReceivedBody};

/// The handshake that a client sends first.
pub const CONNECT_REQUEST: &[u8] = b"CONNECT / HTTP/1.0\n\n";

/// The answer to [`CONNECT_REQUEST`]. Only gob follows.
pub const CONNECT_RESPONSE: &[u8] = b"HTTP/1.0 200 Connected to Go RPC\n\n";

/// Maximum size of a message. Each is held in memory in full, as it is in the sender.
const MAX_MESSAGE_BYTES: usize = 3 << 30;

/// Gob type ids for the structs that this server defines. The ids are far above those of clients, which start at 64.
const RESPONSE_TYPE: TypeId = 1 << 30;
const BEFORE_SUITE_TYPE: TypeId = RESPONSE_TYPE + 1;

/// Each method of Ginkgo's server, with the same endpoint in HTTP.
const METHODS: [(&str, &str, &str); 15] = [
    ("Server.ShouldAbort", "GET", "/abort"),
    ("Server.Counter", "GET", "/counter"),
    ("Server.DidRun", "POST", "/did-run"),
    ("Server.SpecWillRun", "POST", "/spec-will-run"),
    ("Server.SpecSuiteWillBegin", "POST", "/suite-will-begin"),
    ("Server.SpecSuiteDidEnd", "POST", "/suite-did-end"),
    ("Server.EmitOutput", "POST", "/emit-output"),
    ("Server.EmitProgressReport", "POST", "/progress-report"),
    ("Server.ReportBeforeSuiteCompleted", "POST", "/report-before-suite-completed"),
    ("Server.ReportBeforeSuiteState", "GET", "/report-before-suite-state"),
    ("Server.BeforeSuiteCompleted", "POST", "/before-suite-completed"),
    ("Server.BeforeSuiteState", "GET", "/before-suite-state"),
    ("Server.HaveNonprimaryProcsFinished", "GET", "/have-nonprimary-procs-finished"),
    ("Server.AggregatedNonprimaryProcsReport", "GET", "/aggregated-nonprimary-procs-report"),
    ("Server.Abort", "POST", "/abort"),
];

/// A fatal error on an RPC connection.
#[derive(Debug, Error)]
pub enum RpcError {
    /// The bytes are not what a known Ginkgo sends.
    #[error("it sends gob of an unknown form")]
    Malformed,
    /// The method is unknown, or its argument is too large.
    #[error(transparent)]
    Message(#[from] MessageError),
}

impl From<RpcError> for MessageError {
    fn from(error: RpcError) -> Self {
        match error {
            RpcError::Malformed => Self::Form { path: "the RPC server".to_owned() },
            RpcError::Message(error) => error,
        }
    }
}

/// When to write `IsSerial`, and the other fields added in Ginkgo 2.33.1, to the JSON of spec reports.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NewerFieldsPolicy {
    /// Write the fields whenever the gob stream has them.
    Always,
    /// Write the fields if the stream's types are those of Ginkgo 2.32 or later. This approximates 2.33.1, whose types
    /// cannot be told apart from those of 2.32.
    IfRecent,
    /// Omit the fields, because the suite is known to have an older Ginkgo.
    Never,
}

/// A call that waits for its answer.
#[derive(Clone, Copy, Debug)]
pub struct Call {
    /// The HTTP method of the same request.
    pub method: &'static str,
    /// The HTTP path of the same request.
    pub path: &'static str,
    sequence: u64,
    /// The length of the output in an `/emit-output` call, which the answer must return. Zero for other calls.
    output_bytes: usize,
}

/// Reads the calls of one connection, and writes their answers.
#[derive(Debug)]
pub struct Codec {
    types: TypeRegistry,
    /// The types whose definitions have been sent to the client.
    sent_types: BTreeSet<TypeId>,
    /// A call whose argument has not arrived yet.
    pending_call: Option<Call>,
    body_limit: usize,
    newer_fields: NewerFieldsPolicy,
    omits_specs: bool,
}

impl Codec {
    /// A codec whose JSON is truncated at `body_limit` bytes, as by [`BodyBuffer`].
    pub fn new(body_limit: usize, newer_fields: NewerFieldsPolicy) -> Self {
        let mut types = TypeRegistry::default();
        // An answer without content is sent as an empty `Response` struct, because gob can decode any struct into
        // Ginkgo's `Void` type.
        for (id, name, fields) in [
            (RESPONSE_TYPE, "Response", [("Seq", UINT), ("Error", STRING)]),
            (BEFORE_SUITE_TYPE, "BeforeSuiteState", [("Data", BYTES), ("State", UINT)]),
        ] {
            types.define(id, &gob::define_struct(id, name, &fields)).expect("it is a valid struct");
        }
        Self {
            types,
            sent_types: BTreeSet::new(),
            pending_call: None,
            body_limit,
            newer_fields,
            omits_specs: false,
        }
    }

    /// Sets whether to omit the specs from the process's last report. That saves time if the server already has them.
    pub fn omit_specs(&mut self, omits_specs: bool) {
        self.omits_specs = omits_specs;
    }

    /// Whether [`Self::decode_call`] can do nothing with `input` until more bytes arrive.
    pub fn needs_more(input: &[u8]) -> bool {
        matches!(find_message(input), Ok(None))
    }

    /// Takes the next call and its body out of `input`. `None` if more bytes are needed.
    ///
    /// # Errors
    /// [`RpcError`].
    pub fn decode_call(
        &mut self,
        input: &mut BytesMut,
    ) -> Result<Option<(Call, ReceivedBody)>, RpcError> {
        while let Some(message) = next_message(input)? {
            let mut reader = GobReader(&message);
            let id = reader.int()?;
            if id < 0 {
                self.types.define(id.saturating_neg(), reader.0)?;
            } else if self.types.get(id).is_ok_and(|gob_type| gob_type.name == "Request") {
                // This may replace a pending call: a client that fails to encode a call's argument never sends it, and
                // continues with the next call.
                self.pending_call = Some(read_call(reader)?);
            } else {
                let call = self.pending_call.take().ok_or(RpcError::Malformed)?;
                return self.read_argument(call, id, reader).map(Some);
            }
        }
        Ok(None)
    }

    fn read_argument(
        &self,
        call: Call,
        id: TypeId,
        mut reader: GobReader<'_>,
    ) -> Result<(Call, ReceivedBody), RpcError> {
        let mut body = BodyBuffer::new(call.path, self.body_limit, 0)?;
        if call.method == "GET" {
            return Ok((call, body.finish()));
        }
        // Gob prefixes a top-level value with a zero, unless the value is a struct.
        if !self.is_struct(id) && reader.uint()? != 0 {
            return Err(RpcError::Malformed);
        }
        if id == BYTES {
            let output = reader.bytes()?;
            body.push(output)?;
            return Ok((Call { output_bytes: output.len(), ..call }, body.finish()));
        }
        let mut writer = JsonWriter::new(&self.types, self.has_newer_fields(), body);
        writer.omits_specs = self.omits_specs;
        Ok((call, writer.write(id, reader)?))
    }

    /// Encodes the answer to a call. The RPC client does not retry `/counter`, so never answer that call with
    /// [`Answer::TooEarly`].
    ///
    /// # Errors
    /// [`RpcError::Malformed`] if the answer does not fit the types of the process.
    pub fn encode_answer(&mut self, call: Call, answer: Answer) -> Result<Vec<u8>, RpcError> {
        let value = |id, json: &str| ("", id, Bytes::copy_from_slice(json.as_bytes()));
        let void = |error| (error, RESPONSE_TYPE, Bytes::from_static(b"{}"));
        let (error, id, json) = match (call.path, answer) {
            ("/abort", answer) if call.method == "GET" => {
                value(BOOL, if answer == Answer::Gone { "true" } else { "false" })
            }
            (_, Answer::TooEarly) => void("early"),
            (_, Answer::Gone) => void("gone"),
            ("/emit-output", _) => value(INT, &call.output_bytes.to_string()),
            (_, Answer::Ok) => void(""),
            ("/counter", answer) => {
                ("", INT, PeerProtocol::Since2_37.adapt_counter_answer(answer).into_body())
            }
            ("/report-before-suite-state", Answer::Json(json)) => ("", UINT, json),
            ("/before-suite-state", Answer::Json(json)) => ("", BEFORE_SUITE_TYPE, json),
            (_, Answer::Json(json)) => {
                ("", self.types.find_struct("Report").ok_or(RpcError::Malformed)?.0, json)
            }
        };
        let mut out = GobWriter::default();
        let mut response = GobWriter::default();
        let mut content = GobWriter::default();
        if self.sent_types.is_empty() || self.is_struct(id) && id != RESPONSE_TYPE {
            for (id, gob_type) in self.types.iter().filter(|(id, _)| self.sent_types.insert(*id)) {
                out.message(-id, &gob_type.definition);
            }
        }
        response.uint(1).uint(call.sequence).uint(1).bytes(error.as_bytes()).uint(0);
        if !self.is_struct(id) {
            content.uint(0);
        }
        let json = serde_json::from_slice(&json).map_err(|_| RpcError::Malformed)?;
        from_json::write_gob(&mut content, &self.types, id, "State", json)?;
        out.message(RESPONSE_TYPE, &response.0).message(id, &content.0);
        Ok(out.0)
    }

    fn is_struct(&self, id: TypeId) -> bool {
        self.types.get(id).is_ok_and(|gob_type| matches!(gob_type.kind, TypeKind::Struct(_)))
    }

    fn has_newer_fields(&self) -> bool {
        match self.newer_fields {
            NewerFieldsPolicy::Always => true,
            NewerFieldsPolicy::Never => false,
            NewerFieldsPolicy::IfRecent => self
                .types
                .find_struct("SuiteConfig")
                .is_some_and(|config| config.1.iter().any(|field| field.name == "SleepOnFailure")),
        }
    }
}

/// Takes a message out of `input`, if all of it has arrived.
fn next_message(input: &mut BytesMut) -> Result<Option<BytesMut>, RpcError> {
    Ok(find_message(input)?.map(|content| {
        input.advance(content.start);
        input.split_to(content.len())
    }))
}

/// Where the content of the first message is, if all of it has arrived.
fn find_message(input: &[u8]) -> Result<Option<Range<usize>>, RpcError> {
    let mut reader = GobReader(input);
    let length = match reader.uint() {
        Ok(length) => usize::try_from(length).unwrap_or(usize::MAX),
        // The length prefix takes up to nine bytes, so it may still be incomplete.
        Err(_) if input.len() < 9 => return Ok(None),
        Err(error) => return Err(error),
    };
    if length > MAX_MESSAGE_BYTES {
        let path = "the RPC server".to_owned();
        return Err(MessageError::TooLarge { path, limit: MAX_MESSAGE_BYTES }.into());
    }
    let start = input.len() - reader.0.len();
    Ok((length <= reader.0.len()).then_some(start..start + length))
}

/// Reads an `rpc.Request`.
fn read_call(mut reader: GobReader<'_>) -> Result<Call, RpcError> {
    let mut name = &b""[..];
    let mut sequence = 0;
    reader.each_field(|index, reader| {
        match index {
            0 => name = reader.bytes()?,
            _ => sequence = reader.uint()?,
        }
        Ok(())
    })?;
    let Some((_, method, path)) = METHODS.iter().find(|(rpc_name, ..)| rpc_name.as_bytes() == name)
    else {
        let path = name[..name.len().min(100)].escape_ascii().to_string();
        return Err(MessageError::Endpoint { method: "a call of".to_owned(), path }.into());
    };
    Ok(Call { method, path, sequence, output_bytes: 0 })
}

#[cfg(test)]
mod tests;
