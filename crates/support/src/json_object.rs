//! Adds keys to a JSON object without changing the order or the values of its other keys, which a newer release may
//! have written.

use std::collections::BTreeMap;
use std::fmt;

use serde::de::{MapAccess, Visitor};
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use serde_json::value::{RawValue, to_raw_value};

/// The entries of a JSON object in their original order, with unparsed values.
#[derive(Debug, Default)]
pub struct JsonObject(Vec<(String, Box<RawValue>)>);

impl JsonObject {
    /// Inserts an entry before all others, unless its key exists. Returns whether it was inserted.
    pub fn prepend(&mut self, key: &str, value: &impl Serialize) -> serde_json::Result<bool> {
        if self.0.iter().any(|(existing, _)| existing == key) {
            return Ok(false);
        }
        // Serializing the value inside an object gives it the same indentation as the other values.
        let Self(entry) =
            serde_json::from_str(&serde_json::to_string_pretty(&BTreeMap::from([(key, value)]))?)?;
        self.0.splice(..0, entry);
        Ok(true)
    }

    /// Adds an entry after all others. Its value is written on one line.
    ///
    /// # Errors
    /// If the value cannot be serialized.
    pub fn append(&mut self, key: &str, value: &impl Serialize) -> serde_json::Result<()> {
        self.0.push((key.to_owned(), to_raw_value(value)?));
        Ok(())
    }
}

impl Serialize for JsonObject {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_map(self.0.iter().map(|(key, value)| (key, value)))
    }
}

impl<'de> Deserialize<'de> for JsonObject {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_map(Self::default())
    }
}

impl<'de> Visitor<'de> for JsonObject {
    type Value = Self;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("an object")
    }

    fn visit_map<A: MapAccess<'de>>(mut self, mut map: A) -> Result<Self, A::Error> {
        while let Some(entry) = map.next_entry()? {
            self.0.push(entry);
        }
        Ok(self)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn existing_entries_keep_their_order_and_their_text() {
        let mut object: JsonObject =
            serde_json::from_str(r#"{"z": 1.50, "a": {"y":1, "b":2}}"#).unwrap();
        assert!(object.prepend("new", &[7]).unwrap());
        assert!(!object.prepend("a", &0).unwrap());
        let expected =
            "{\n  \"new\": [\n    7\n  ],\n  \"z\": 1.50,\n  \"a\": {\"y\":1, \"b\":2}\n}";
        assert_eq!(serde_json::to_string_pretty(&object).unwrap(), expected);
    }

    #[test]
    fn appending_keeps_an_object_on_one_line() {
        for (before, after) in [("{}", r#"{"a":[7]}"#), (r#"{"z":1.50}"#, r#"{"z":1.50,"a":[7]}"#)]
        {
            let mut object: JsonObject = serde_json::from_str(before).unwrap();
            object.append("a", &[7]).unwrap();
            assert_eq!(serde_json::to_string(&object).unwrap(), after);
        }
    }
}
