//! Turns a gob value into the JSON that Ginkgo would have sent by HTTP, byte for byte.

use std::collections::BTreeMap;
use std::fmt::Display;
use std::io::Write as _;

use base64::prelude::{BASE64_STANDARD, Engine as _};

use super::RpcError;
use super::gob::{
    BOOL, BYTES, Field, GobReader, INT, MAX_DEPTH, STRING, TypeId, TypeKind, TypeRegistry, UINT,
};
use super::schema::{Enumeration, FIELDS_SINCE_2_33_1, omits_empty_field};
use crate::protocol::{BodyBuffer, ReceivedBody};
use crate::report::GoTime;

/// How much JSON is buffered before it is pushed to the body.
const CHUNK_BYTES: usize = 64 << 10;

/// Stands in for a field that gob omitted. A single 0 byte decodes as the zero value of any type: the number 0, an
/// empty string or list, or a struct with no fields set.
const ZERO: GobReader<'static> = GobReader(&[0]);

/// The value of `types.NodeTypeIt`.
const NODE_TYPE_IT: u64 = 4;

/// Writes the JSON of one gob value into a [`BodyBuffer`], which truncates oversized JSON.
pub(super) struct JsonWriter<'a> {
    types: &'a TypeRegistry,
    /// Whether to write the spec report fields that Ginkgo 2.33.1 added to its JSON.
    has_newer_fields: bool,
    /// Whether the report of a suite is written without its specs.
    pub(super) omits_specs: bool,
    chunk: Vec<u8>,
    body: BodyBuffer,
}

impl<'a> JsonWriter<'a> {
    pub(super) fn new(types: &'a TypeRegistry, has_newer_fields: bool, body: BodyBuffer) -> Self {
        Self { types, has_newer_fields, omits_specs: false, chunk: Vec::with_capacity(2048), body }
    }

    pub(super) fn write(
        mut self,
        id: TypeId,
        mut value: GobReader<'_>,
    ) -> Result<ReceivedBody, RpcError> {
        // Skipping over a copy of the value first checks its depth, which bounds the recursion below.
        self.types.skip(id, &mut { value }, MAX_DEPTH)?;
        // Enums are recognized by field name, but a top-level value has none. The only top-level number that Ginkgo
        // sends is a spec state, so name it `State`.
        self.write_value(id, "State", &mut value)?;
        self.body.push(&self.chunk)?;
        Ok(self.body.finish())
    }

    fn write_value(
        &mut self,
        id: TypeId,
        field: &str,
        reader: &mut GobReader<'_>,
    ) -> Result<(), RpcError> {
        match id {
            BOOL => self.write_display(reader.uint()? != 0),
            INT => self.write_display(reader.int()?),
            UINT => self.write_unsigned(field, reader.uint()?),
            STRING => self.write_string(reader.bytes()?),
            BYTES => match reader.bytes()? {
                [] => self.write_raw(b"null"),
                bytes => self.write_string(BASE64_STANDARD.encode(bytes).as_bytes()),
            },
            _ => {
                let gob_type = self.types.get(id)?;
                match &gob_type.kind {
                    TypeKind::Struct(fields) => self.write_object(&gob_type.name, fields, reader),
                    TypeKind::Slice(item) => self.write_list(*item, reader),
                    TypeKind::Map(item) => self.write_map(*item, reader),
                    TypeKind::Opaque => self.write_opaque(&gob_type.name, reader.bytes()?),
                }
            }
        }
    }

    fn write_unsigned(&mut self, field: &str, number: u64) -> Result<(), RpcError> {
        let Some(enumeration) = Enumeration::from_field_name(field) else {
            return self.write_display(number);
        };
        match enumeration.values().find(|(value, _)| *value == number) {
            Some((_, name)) => self.write_string(name.as_bytes()),
            // Reject unknown states, because a state added by a later Ginkgo could mean failure.
            None if field == "State" && number != 0 => Err(RpcError::Malformed),
            None => self.write_raw(b"null"),
        }
    }

    fn write_opaque(&mut self, type_name: &str, bytes: &[u8]) -> Result<(), RpcError> {
        match (type_name, bytes) {
            ("Time", []) => self.write_raw(br#""0001-01-01T00:00:00Z""#),
            ("Time", bytes) => {
                let time = GoTime::from_binary(bytes).ok_or(RpcError::Malformed)?;
                self.write_display(format_args!("\"{time}\""))
            }
            ("ReportEntryValue", []) => self.write_raw(br#"{"AsJSON":"null","Representation":""}"#),
            ("ReportEntryValue", json) => self.write_raw(json),
            _ => self.write_raw(b"null"),
        }
    }

    fn write_list(&mut self, item: TypeId, reader: &mut GobReader<'_>) -> Result<(), RpcError> {
        self.chunk.push(b'[');
        for index in 0..reader.uint()? {
            if index > 0 {
                self.chunk.push(b',');
            }
            self.write_value(item, "", reader)?;
        }
        self.write_raw(b"]")
    }

    /// Writes a map with its keys sorted, as Go's JSON encoder does.
    fn write_map(&mut self, item: TypeId, reader: &mut GobReader<'_>) -> Result<(), RpcError> {
        let mut entries = BTreeMap::new();
        for _ in 0..reader.uint()? {
            entries.insert(reader.bytes()?, *reader);
            self.types.skip(item, reader, MAX_DEPTH)?;
        }
        self.chunk.push(b'{');
        for (index, (key, mut value)) in entries.into_iter().enumerate() {
            self.write_key(index == 0, key)?;
            self.write_value(item, "", &mut value)?;
        }
        self.write_raw(b"}")
    }

    /// Writes a struct. Each field that gob omitted is left out, written as `null`, or written as its zero value,
    /// whichever Ginkgo's JSON does.
    fn write_object(
        &mut self,
        struct_name: &str,
        fields: &[Field],
        reader: &mut GobReader<'_>,
    ) -> Result<(), RpcError> {
        let mut members: Vec<_> =
            fields.iter().zip(self.types.split_fields(fields, reader)?).collect();
        let is_spec = struct_name == "SpecReport" && self.arrange_spec_report(&mut members);
        self.chunk.push(b'{');
        let mut is_first = true;
        for (Field { name, type_id: id }, value) in members {
            let missing_field_kind =
                value.is_none().then(|| self.types.get(*id).map(|gob_type| &gob_type.kind));
            let is_null = match missing_field_kind {
                None if self.omits_specs && name == "SpecReports" => true,
                None | Some(Ok(TypeKind::Opaque)) => false,
                Some(_) if omits_empty_field(struct_name, name) => continue,
                // Gob does not distinguish an empty slice (`[]`) from nil (`null`). Ginkgo's JSON has `[]` in the
                // report of an `It`, and in fields such as `SuiteLabels`.
                Some(Ok(TypeKind::Slice(_))) => !is_spec && !name.starts_with("Suite"),
                Some(Ok(TypeKind::Map(_) | TypeKind::Struct(_))) => true,
                Some(Err(_)) => false,
            };
            self.write_key(std::mem::take(&mut is_first), name.as_bytes())?;
            if is_null {
                self.write_raw(b"null")?;
            } else {
                self.write_value(*id, name, &mut value.unwrap_or(ZERO))?;
            }
        }
        self.write_raw(b"}")
    }

    /// Chooses and orders the fields as `SpecReport.MarshalJSON` does. Returns whether the report is that of an `It`.
    fn arrange_spec_report(&self, members: &mut Vec<(&Field, Option<GobReader<'_>>)>) -> bool {
        let position = |name: &str| members.iter().position(|(field, _)| field.name == name);
        let node_type = position("LeafNodeType").and_then(|index| members[index].1?.uint().ok());
        if let Some((state, start)) = position("State").zip(position("StartTime"))
            && state < start
        {
            members[state..start].rotate_left(1);
        }
        members.retain(|(field, value)| match field.name.as_str() {
            // Omit an empty failure. In gob it starts with `[2, 0]`: no message, then an empty location.
            "Failure" => value.is_some_and(|failure| !failure.0.starts_with(&[2, 0])),
            name => self.has_newer_fields || !FIELDS_SINCE_2_33_1.contains(&name),
        });
        node_type == Some(NODE_TYPE_IT)
    }

    fn write_key(&mut self, is_first: bool, name: &[u8]) -> Result<(), RpcError> {
        if !is_first {
            self.chunk.push(b',');
        }
        self.write_string(name)?;
        self.write_raw(b":")
    }

    /// Writes a string with the escapes of Go's JSON.
    fn write_string(&mut self, bytes: &[u8]) -> Result<(), RpcError> {
        self.chunk.push(b'"');
        if bytes.iter().all(|byte| {
            matches!(byte, b' '..=b'~') && !matches!(byte, b'"' | b'\\' | b'<' | b'>' | b'&')
        }) {
            return self.write_raw(bytes).map(|()| self.chunk.push(b'"'));
        }
        for part in bytes.utf8_chunks() {
            let text = part.valid();
            let mut written = 0;
            for (index, character) in text.char_indices() {
                let letter = match character {
                    '"' | '\\' => character,
                    '\n' => 'n',
                    '\r' => 'r',
                    '\t' => 't',
                    '\x08' => 'b',
                    '\x0c' => 'f',
                    '\0'..' ' | '<' | '>' | '&' | '\u{2028}' | '\u{2029}' => 'u',
                    _ => continue,
                };
                self.write_raw(&text.as_bytes()[written..index])?;
                self.chunk.extend([b'\\', letter as u8]);
                if letter == 'u' {
                    self.write_display(format_args!("{:04x}", u32::from(character)))?;
                }
                written = index + character.len_utf8();
            }
            self.write_raw(&text.as_bytes()[written..])?;
            part.invalid().iter().try_for_each(|_| self.write_raw("\u{fffd}".as_bytes()))?;
        }
        self.write_raw(b"\"")
    }

    fn write_display(&mut self, value: impl Display) -> Result<(), RpcError> {
        // Writing to a vector cannot fail.
        let _ = write!(self.chunk, "{value}");
        self.write_raw(b"")
    }

    fn write_raw(&mut self, bytes: &[u8]) -> Result<(), RpcError> {
        if self.chunk.len() + bytes.len() <= CHUNK_BYTES {
            self.chunk.extend_from_slice(bytes);
            return Ok(());
        }
        self.body.push(&self.chunk)?;
        self.chunk.clear();
        Ok(self.body.push(bytes)?)
    }
}
