//! Interns strings: each string that recurs in an audit log is stored once, and identified by a number.

use std::collections::HashMap;

/// A map with a fast hasher, for per-event lookups.
pub(crate) type Map<K, V> = HashMap<K, V, foldhash::fast::RandomState>;

/// Maps strings to numbers and back. The empty string is 0.
#[derive(Debug)]
pub(crate) struct Interner {
    numbers: Map<Box<str>, u32>,
    texts: Vec<Box<str>>,
}

impl Default for Interner {
    fn default() -> Self {
        Self { numbers: Map::from_iter([("".into(), 0)]), texts: vec!["".into()] }
    }
}

impl Interner {
    /// The number of a string, which is added if it is new.
    pub(crate) fn intern(&mut self, text: &str) -> u32 {
        if text.is_empty() {
            return 0;
        }
        if let Some(existing) = self.numbers.get(text) {
            return *existing;
        }
        let number = u32::try_from(self.texts.len()).expect("callers keep fewer texts");
        self.numbers.insert(text.into(), number);
        self.texts.push(text.into());
        number
    }

    /// The text of a number.
    pub(crate) fn text(&self, number: u32) -> &str {
        &self.texts[number as usize]
    }

    /// All texts, in the order of their numbers.
    pub(crate) fn texts(&self) -> impl Iterator<Item = &str> {
        self.texts.iter().map(|text| &**text)
    }

    pub(crate) fn len(&self) -> usize {
        self.texts.len()
    }
}
