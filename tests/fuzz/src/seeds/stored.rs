//! Fuzz seeds: files written by earlier releases, from `tests/compatibility/stored`.

use std::collections::BTreeSet;
use std::fs::File;
use std::io::{self, Read as _};
use std::path::Path;

const ARCHIVES: [&str; 2] = ["0.3.0/real-cluster.tar.zst", "0.4.0/data.tar.zst"];

/// The file name suffixes that the fuzz target `records` reads.
const RECORD_SUFFIXES: [&str; 5] =
    ["shard.json", "merged.json", "triage.json", "evidence.json", ".job"];

pub(crate) fn records() -> io::Result<Vec<Vec<u8>>> {
    let stored = Path::new(env!("CARGO_MANIFEST_DIR")).join("../compatibility/stored");
    let mut records = BTreeSet::new();
    for archive in ARCHIVES {
        let mut archive = tar::Archive::new(zstd::Decoder::new(File::open(stored.join(archive))?)?);
        for entry in archive.entries()? {
            let mut entry = entry?;
            if RECORD_SUFFIXES.iter().any(|suffix| entry.path_bytes().ends_with(suffix.as_bytes()))
            {
                let mut record = Vec::new();
                entry.read_to_end(&mut record)?;
                records.insert(record);
            }
        }
    }
    Ok(records.into_iter().collect())
}
