//! Go's `encoding/gob`: numbers, type definitions, and the layout of values.
//!
//! A stream is a list of messages, each with its length in front. A message defines a type, or has one value of a type
//! that was defined before. Floats, arrays, and interfaces are not supported, because Ginkgo sends none.

use std::collections::BTreeMap;

use super::RpcError;

/// The ids of Go's built-in types.
pub(super) const BOOL: TypeId = 1;
pub(super) const INT: TypeId = 2;
pub(super) const UINT: TypeId = 3;
pub(super) const BYTES: TypeId = 5;
pub(super) const STRING: TypeId = 6;

/// Maximum number of types per stream. Ginkgo has about 35.
const MAX_TYPES: usize = 256;

/// Maximum size of a type definition. `SpecReport`'s is about 800 bytes.
const MAX_DEFINITION_BYTES: usize = 4096;

/// The deepest nesting of values.
pub(super) const MAX_DEPTH: usize = 32;

pub(super) type TypeId = i64;

/// A type that a stream has defined.
#[derive(Debug)]
pub(super) struct Type {
    pub(super) name: String,
    pub(super) kind: TypeKind,
    /// The definition as received. It is sent back to the client before a response of this type.
    pub(super) definition: Vec<u8>,
}

#[derive(Debug)]
pub(super) enum TypeKind {
    Struct(Vec<Field>),
    /// A slice, with the type of its items.
    Slice(TypeId),
    /// A map, with the type of its values. The keys are strings.
    Map(TypeId),
    /// A type that encodes itself as bytes, such as `time.Time`.
    Opaque,
}

#[derive(Debug)]
pub(super) struct Field {
    pub(super) name: String,
    pub(super) type_id: TypeId,
}

/// The bytes of a message that are not read yet.
#[derive(Clone, Copy, Debug)]
pub(super) struct GobReader<'a>(pub(super) &'a [u8]);

impl<'a> GobReader<'a> {
    /// Reads an unsigned integer: either one byte below 0x80, or a negated byte count followed by that many big-endian
    /// bytes.
    pub(super) fn uint(&mut self) -> Result<u64, RpcError> {
        let first = *self.0.split_off_first().ok_or(RpcError::Malformed)?;
        match first {
            0..0x80 => Ok(first.into()),
            0xf8.. => {
                let bytes = self.take(first.wrapping_neg().into())?;
                Ok(bytes.iter().fold(0, |sum, byte| sum << 8 | u64::from(*byte)))
            }
            _ => Err(RpcError::Malformed),
        }
    }

    pub(super) fn int(&mut self) -> Result<i64, RpcError> {
        let bits = self.uint()?;
        Ok(if bits & 1 == 0 { bits >> 1 } else { !(bits >> 1) }.cast_signed())
    }

    /// Reads a string, a `[]byte`, or an opaque value.
    pub(super) fn bytes(&mut self) -> Result<&'a [u8], RpcError> {
        let length = self.uint()?;
        self.take(length)
    }

    /// Reads a struct. Calls `read` with the index of each field that is present (gob omits zero values). `read` must
    /// consume the field's value.
    pub(super) fn each_field(
        &mut self,
        mut read: impl FnMut(usize, &mut Self) -> Result<(), RpcError>,
    ) -> Result<(), RpcError> {
        let mut next = 0usize;
        loop {
            match usize::try_from(self.uint()?).unwrap_or(usize::MAX) {
                0 => return Ok(()),
                step => next = next.saturating_add(step),
            }
            read(next - 1, self)?;
        }
    }

    fn take(&mut self, length: u64) -> Result<&'a [u8], RpcError> {
        let length = usize::try_from(length).unwrap_or(usize::MAX);
        self.0.split_off(..length).ok_or(RpcError::Malformed)
    }

    /// Reads a name and a type id. Gob uses this pair both to describe a struct field and to start a type definition.
    fn field(&mut self) -> Result<Field, RpcError> {
        let mut field = Field { name: String::new(), type_id: 0 };
        self.each_field(|index, reader| {
            match index {
                0 => field.name = String::from_utf8_lossy(reader.bytes()?).into_owned(),
                _ => field.type_id = reader.int()?,
            }
            Ok(())
        })?;
        Ok(field)
    }
}

/// The types of a stream.
#[derive(Debug, Default)]
pub(super) struct TypeRegistry(BTreeMap<TypeId, Type>);

impl TypeRegistry {
    /// Registers a type. `definition` is gob's `wireType` struct, in which exactly one field is set. That field's
    /// number tells whether the type is a slice, struct, map, or opaque.
    pub(super) fn define(&mut self, id: TypeId, definition: &[u8]) -> Result<(), RpcError> {
        if self.0.len() >= MAX_TYPES || definition.len() > MAX_DEFINITION_BYTES {
            return Err(RpcError::Malformed);
        }
        let mut reader = GobReader(definition);
        let mut kind = match reader.uint()? {
            2 => TypeKind::Slice(0),
            3 => TypeKind::Struct(Vec::new()),
            4 => TypeKind::Map(0),
            5..=7 => TypeKind::Opaque,
            _ => return Err(RpcError::Malformed),
        };
        let mut name = String::new();
        reader.each_field(|index, reader| {
            match (index, &mut kind) {
                (0, _) => name = reader.field()?.name,
                (1, TypeKind::Slice(item)) | (2, TypeKind::Map(item)) => *item = reader.int()?,
                (1, TypeKind::Struct(fields)) => {
                    *fields =
                        (0..reader.uint()?).map(|_| reader.field()).collect::<Result<_, _>>()?;
                }
                (1, TypeKind::Map(_)) if reader.int()? == STRING => {}
                _ => return Err(RpcError::Malformed),
            }
            Ok(())
        })?;
        self.0.insert(id, Type { name, kind, definition: definition.to_vec() });
        Ok(())
    }

    pub(super) fn get(&self, id: TypeId) -> Result<&Type, RpcError> {
        self.0.get(&id).ok_or(RpcError::Malformed)
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = (TypeId, &Type)> {
        self.0.iter().map(|(id, gob_type)| (*id, gob_type))
    }

    /// The id and the fields of the struct with this name.
    pub(super) fn find_struct(&self, name: &str) -> Option<(TypeId, &[Field])> {
        self.iter().find_map(|(id, gob_type)| match &gob_type.kind {
            TypeKind::Struct(fields) if gob_type.name == name => Some((id, &fields[..])),
            _ => None,
        })
    }

    /// Reads a struct, and returns a reader positioned at each field's value; `None` for zero values, which gob omits.
    pub(super) fn split_fields<'a>(
        &self,
        fields: &[Field],
        reader: &mut GobReader<'a>,
    ) -> Result<Vec<Option<GobReader<'a>>>, RpcError> {
        let mut values = vec![None; fields.len()];
        reader.each_field(|index, reader| {
            *values.get_mut(index).ok_or(RpcError::Malformed)? = Some(*reader);
            self.skip(fields[index].type_id, reader, MAX_DEPTH)
        })?;
        Ok(values)
    }

    /// Skips a value that is nested at most `depth` levels deep. Each item consumes at least one byte, so a bogus item
    /// count cannot cause a long loop.
    pub(super) fn skip(
        &self,
        id: TypeId,
        reader: &mut GobReader<'_>,
        depth: usize,
    ) -> Result<(), RpcError> {
        let depth = depth.checked_sub(1).ok_or(RpcError::Malformed)?;
        match id {
            BOOL | INT | UINT => return reader.uint().map(drop),
            BYTES | STRING => return reader.bytes().map(drop),
            _ => {}
        }
        match &self.get(id)?.kind {
            TypeKind::Opaque => reader.bytes().map(drop),
            TypeKind::Slice(item) => {
                (0..reader.uint()?).try_for_each(|_| self.skip(*item, reader, depth))
            }
            TypeKind::Map(item) => (0..reader.uint()?).try_for_each(|_| {
                reader.bytes()?;
                self.skip(*item, reader, depth)
            }),
            TypeKind::Struct(fields) => reader.each_field(|index, reader| {
                self.skip(fields.get(index).ok_or(RpcError::Malformed)?.type_id, reader, depth)
            }),
        }
    }
}

/// A message that is being written.
#[derive(Debug, Default)]
pub(super) struct GobWriter(pub(super) Vec<u8>);

impl GobWriter {
    pub(super) fn uint(&mut self, value: u64) -> &mut Self {
        let length = (8 - value.leading_zeros() as usize / 8).max(1);
        if value >= 0x80 {
            self.0.push((length as u8).wrapping_neg());
        }
        self.raw(&value.to_be_bytes()[8 - length..])
    }

    pub(super) fn int(&mut self, value: i64) -> &mut Self {
        self.uint((value << 1 ^ value >> 63).cast_unsigned())
    }

    /// Writes bytes with their length in front.
    pub(super) fn bytes(&mut self, bytes: &[u8]) -> &mut Self {
        self.uint(bytes.len() as u64).raw(bytes)
    }

    pub(super) fn raw(&mut self, bytes: &[u8]) -> &mut Self {
        self.0.extend_from_slice(bytes);
        self
    }

    /// Writes a length-prefixed message. If `id` is positive, `content` is a value of that type. If `id` is negative,
    /// `content` defines the type `-id`.
    pub(super) fn message(&mut self, id: TypeId, content: &[u8]) -> &mut Self {
        let mut head = Self::default();
        head.int(id);
        self.uint((head.0.len() + content.len()) as u64).raw(&head.0).raw(content)
    }
}

/// Encodes a struct's type definition, in the form that [`TypeRegistry::define`] reads. `fields` must not be empty.
pub(super) fn define_struct(id: TypeId, name: &str, fields: &[(&str, TypeId)]) -> Vec<u8> {
    let write_name_and_id = |out: &mut GobWriter, name: &str, id| {
        out.uint(1).bytes(name.as_bytes()).uint(1).int(id).uint(0);
    };
    let mut out = GobWriter::default();
    write_name_and_id(out.uint(3).uint(1), name, id);
    out.uint(1).uint(fields.len() as u64);
    for (name, id) in fields {
        write_name_and_id(&mut out, name, *id);
    }
    out.uint(0).uint(0);
    out.0
}
