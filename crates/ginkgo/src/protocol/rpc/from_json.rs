//! Converts a JSON response into Go's gob encoding, for Ginkgo's RPC protocol.

use std::collections::BTreeMap;

use base64::prelude::{BASE64_STANDARD, Engine as _};
use serde::Deserialize;
use serde_json::value::RawValue;

use super::RpcError;
use super::gob::{BOOL, BYTES, GobWriter, INT, STRING, TypeId, TypeKind, TypeRegistry, UINT};
use super::schema::Enumeration;
use crate::report::GoTime;

/// Writes `json` as a gob value of the type `id`. `field` is the name of the enclosing struct field, by which enums are
/// recognized. Keys that the type lacks are left out.
pub(super) fn write_gob(
    out: &mut GobWriter,
    types: &TypeRegistry,
    id: TypeId,
    field: &str,
    json: &RawValue,
) -> Result<(), RpcError> {
    if json.get() == "null" {
        out.uint(0);
        return Ok(());
    }
    match id {
        BOOL => out.uint(parse::<bool>(json)?.into()),
        INT => out.int(parse(json)?),
        UINT => out.uint(parse_unsigned(field, json)?),
        STRING => out.bytes(parse::<String>(json)?.as_bytes()),
        BYTES => {
            let bytes = BASE64_STANDARD.decode(parse::<String>(json)?);
            out.bytes(&bytes.map_err(|_| RpcError::Malformed)?)
        }
        _ => return write_defined_type(out, types, id, json),
    };
    Ok(())
}

fn write_defined_type(
    out: &mut GobWriter,
    types: &TypeRegistry,
    id: TypeId,
    json: &RawValue,
) -> Result<(), RpcError> {
    let gob_type = types.get(id)?;
    match &gob_type.kind {
        TypeKind::Opaque if gob_type.name == "Time" => {
            out.bytes(&parse::<GoTime>(json)?.to_binary());
        }
        TypeKind::Opaque => {
            out.bytes(json.get().as_bytes());
        }
        TypeKind::Slice(item_type) => {
            let items: Vec<&RawValue> = parse(json)?;
            out.uint(items.len() as u64);
            for value in items {
                write_gob(out, types, *item_type, "", value)?;
            }
        }
        TypeKind::Map(item_type) => {
            let entries: BTreeMap<String, &RawValue> = parse(json)?;
            out.uint(entries.len() as u64);
            for (key, value) in entries {
                write_gob(out.bytes(key.as_bytes()), types, *item_type, "", value)?;
            }
        }
        TypeKind::Struct(fields) => {
            let mut members: BTreeMap<&str, &RawValue> = parse(json)?;
            let mut previous_number = 0;
            for (number, field) in (1..).zip(fields) {
                let value = members.remove(field.name.as_str());
                if let Some(value) = value.filter(|value| !matches!(value.get(), "null" | "[]")) {
                    write_gob(
                        out.uint(number - previous_number),
                        types,
                        field.type_id,
                        &field.name,
                        value,
                    )?;
                    previous_number = number;
                }
            }
            out.uint(0);
        }
    }
    Ok(())
}

fn parse_unsigned(field: &str, json: &RawValue) -> Result<u64, RpcError> {
    let Some(enumeration) = Enumeration::from_field_name(field) else { return parse(json) };
    let name: &str = parse(json)?;
    Ok(enumeration
        .values()
        .find(|(_, variant_name)| *variant_name == name)
        .map_or(0, |(value, _)| value))
}

fn parse<'a, T: Deserialize<'a>>(json: &'a RawValue) -> Result<T, RpcError> {
    serde_json::from_str(json.get()).map_err(|_| RpcError::Malformed)
}
