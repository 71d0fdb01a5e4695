//! Turns the JSON of an answer into a gob value.

use std::collections::BTreeMap;

use base64::prelude::{BASE64_STANDARD, Engine as _};
use serde::Deserialize;
use serde_json::value::RawValue;

use super::RpcError;
use super::gob::{BOOL, BYTES, INT, Kind, STRING, TypeId, Types, UINT, Writer};
use super::schema::Enumeration;
use crate::report::GoTime;

/// Writes JSON as a value of the type `id`, which is in a field with the name `field`. Keys that the type lacks are left out.
pub(super) fn write(
    out: &mut Writer,
    types: &Types,
    id: TypeId,
    field: &str,
    json: &RawValue,
) -> Result<(), RpcError> {
    match id {
        _ if json.get() == "null" => out.uint(0),
        BOOL => out.uint(parse::<bool>(json)?.into()),
        INT => out.int(parse(json)?),
        UINT => out.uint(unsigned(field, json)?),
        STRING => out.bytes(parse::<String>(json)?.as_bytes()),
        BYTES => {
            let bytes = BASE64_STANDARD.decode(parse::<String>(json)?);
            out.bytes(&bytes.map_err(|_| RpcError::Malformed)?)
        }
        _ => return write_defined(out, types, id, json),
    };
    Ok(())
}

fn write_defined(
    out: &mut Writer,
    types: &Types,
    id: TypeId,
    json: &RawValue,
) -> Result<(), RpcError> {
    let known = types.get(id)?;
    match &known.kind {
        Kind::Opaque if known.name == "Time" => {
            out.bytes(&parse::<GoTime>(json)?.to_binary());
        }
        Kind::Opaque => {
            out.bytes(json.get().as_bytes());
        }
        Kind::Slice(item) => {
            let items: Vec<&RawValue> = parse(json)?;
            out.uint(items.len() as u64);
            for value in items {
                write(out, types, *item, "", value)?;
            }
        }
        Kind::Map(item) => {
            let entries: BTreeMap<String, &RawValue> = parse(json)?;
            out.uint(entries.len() as u64);
            for (key, value) in entries {
                write(out.bytes(key.as_bytes()), types, *item, "", value)?;
            }
        }
        Kind::Struct(fields) => {
            let mut members: BTreeMap<&str, &RawValue> = parse(json)?;
            let mut last = 0;
            for (number, field) in (1..).zip(fields) {
                let value = members.remove(field.name.as_str());
                if let Some(value) = value.filter(|value| !matches!(value.get(), "null" | "[]")) {
                    write(out.uint(number - last), types, field.id, &field.name, value)?;
                    last = number;
                }
            }
            out.uint(0);
        }
    }
    Ok(())
}

fn unsigned(field: &str, json: &RawValue) -> Result<u64, RpcError> {
    let Some(enumeration) = Enumeration::from_field(field) else { return parse(json) };
    let word: &str = parse(json)?;
    Ok(enumeration.values().find(|(_, known)| *known == word).map_or(0, |(value, _)| value))
}

fn parse<'a, T: Deserialize<'a>>(json: &'a RawValue) -> Result<T, RpcError> {
    serde_json::from_str(json.get()).map_err(|_| RpcError::Malformed)
}
