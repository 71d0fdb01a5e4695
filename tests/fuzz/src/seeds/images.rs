//! Inputs for the target `image`. A test of the images crate checks that they are what they are meant to be.

use std::io;

use serde_json::json;
use sha2::{Digest as _, Sha256};

/// A layer, a manifest, an OCI layout, and an archive of `docker save`; then the first and the last compressed.
pub(crate) fn images() -> io::Result<Vec<Vec<u8>>> {
    let hex = |bytes: &[u8]| -> String {
        Sha256::digest(bytes).iter().map(|byte| format!("{byte:02x}")).collect()
    };
    let describe =
        |bytes: &[u8]| json!({"digest": format!("sha256:{}", hex(bytes)), "size": bytes.len()});
    let long = format!("{}e2e.test", "long/".repeat(30));
    let link = format!("usr/local/bin -> /{}", "long/".repeat(30));
    let layer = archive(&[(&long, b"#!/bin/sh"), (&link, b""), ("etc/.wh.x", b"")])?;
    let config = json!({"rootfs": {"diff_ids": [describe(&layer)["digest"]]}}).to_string();
    let manifest = json!({"config": describe(config.as_bytes()), "layers": [describe(&layer)]});
    let manifest = manifest.to_string().into_bytes();
    let index = json!({"manifests": [describe(&manifest)]}).to_string();
    let blob = format!("blobs/sha256/{}", hex(&manifest));
    let layout = archive(&[("index.json", index.as_bytes()), (&blob, &manifest)])?;
    let list = br#"[{"Config": "c", "RepoTags": ["a/b:1"], "Layers": ["l"]}]"#;
    let saved = archive(&[
        ("manifest.json", list),
        ("c", config.as_bytes()),
        ("l -> layer", b""),
        ("layer", &layer),
    ])?;
    let (small_layer, small_saved) = (zstd::encode_all(&*layer, 1)?, zstd::encode_all(&*saved, 1)?);
    Ok(vec![layer, manifest, layout, saved, small_layer, small_saved])
}

/// ` -> ` in a name makes a link.
fn archive(files: &[(&str, &[u8])]) -> io::Result<Vec<u8>> {
    let mut builder = tar::Builder::new(Vec::new());
    for (name, content) in files {
        let mut header = tar::Header::new_gnu();
        header.set_size(content.len() as u64);
        match name.split_once(" -> ") {
            Some((name, target)) => {
                header.set_entry_type(tar::EntryType::Symlink);
                builder.append_link(&mut header, name, target)?;
            }
            None => builder.append_data(&mut header, name, *content)?,
        }
    }
    builder.into_inner()
}
