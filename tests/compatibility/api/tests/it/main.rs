//! The public functions and types of the shipped crates are still those of the last release, in
//! `tests/compatibility/surface/api.txt`. Only the library crates get new ones, and those
//! must be able to grow later.
//!
//! cargo-semver-checks would find most breaks too. But CI gets no build of it from conda-forge, and
//! has no time to compile it and to document a second release. It would also accept a new type that
//! cannot grow.
#![allow(clippy::unwrap_used, reason = "a failed test may panic")]

mod changes;
mod crates;
mod listing;
mod signature;

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::process::Command;

use multibeam_e2e::Surface;
use serde_json::Value;

use crate::crates::{Crates, Export};
use crate::listing::Listing;

/// The format of rustdoc's JSON in the oldest Rust that builds Multibeam. Later ones are tried all the same.
const FORMAT: u64 = 57;

/// The crates that docs/library.md offers to users.
const LIBRARIES: &[&str] = &["conformance", "coverage", "reader", "runner"];

#[test]
fn the_public_api_is_compatible_with_the_last_release() {
    let dir = tempfile::tempdir().unwrap();
    let mut cargo = Command::new(env!("CARGO"));
    cargo.args(["test", "--doc", "--locked"]).env("RUSTDOC", rustdoc());
    cargo.current_dir(tests().join(".."));
    run(cargo, dir.path());
    let documents = crates::read(dir.path());

    let released = Surface::released("api");
    let (current, mut violations) = compare(&released, &documents);
    violations.extend(new_outside_of(
        LIBRARIES,
        &released,
        &current,
        &renamed(&released, &documents),
    ));
    assert!(
        violations.is_empty(),
        "{}\n(hint: docs/internals/releasing.md, \"Public items\", says what to do){}",
        violations.join("\n"),
        format_hint(&documents)
    );
    current.assert_compatible("api");
}

/// Lists the crates, and says how they break the release or the rule for new types.
fn compare(released: &Surface, documents: &[Value]) -> (Surface, Vec<String>) {
    let Listing { surface, open } = Listing::new(&Crates::new(documents), released);
    let mut violations = released.broken_by(&surface);
    let new = open.into_iter().filter(|name| !released.has(name));
    violations
        .extend(new.map(|name| format!("{name} is new, and should be non_exhaustive or hidden")));
    (surface, violations)
}

/// Names the new public items that are in none of these crates. Released types may implement more traits, and
/// get more fields or variants if they can grow.
fn new_outside_of(
    libraries: &[&str],
    released: &Surface,
    current: &Surface,
    renamed: &BTreeSet<String>,
) -> Vec<String> {
    let items = current.names().filter(|name| !name.contains(": ") || name.ends_with(": same as"));
    let is_offered =
        |name: &str| name.split("::").next().is_some_and(|home| libraries.contains(&home));
    let new = items.filter(|name| !released.has(name) && !is_offered(name));
    let new = new.filter(|name| !renamed.contains(name.trim_end_matches(": same as")));
    new.map(|name| format!("{name} is new, and should be private or hidden")).collect()
}

/// The new paths of released items that were renamed, and whose old names are aliases in the same modules.
fn renamed(released: &Surface, documents: &[Value]) -> BTreeSet<String> {
    let crates = Crates::new(documents);
    let paths = crates.paths().into_iter().filter_map(|(path, export)| {
        let Export::Local(item) = export else { return None };
        let is_released = released.has(&path) || released.has(&format!("{path}: same as"));
        let (module, _) = path.rsplit_once("::").filter(|_| is_released)?;
        Some(format!("{module}::{}", item.marked(item.name())))
    });
    paths.collect()
}

/// Says that a failure may be the fault of this check, if rustdoc is newer than it.
fn format_hint(documents: &[Value]) -> String {
    match documents
        .iter()
        .map(|document| &document["format_version"])
        .find(|version| **version != FORMAT)
    {
        None => String::new(),
        Some(version) => format!(
            "\n(hint: this check was written for format {FORMAT} of rustdoc's JSON, and this Rust writes {version}; \
             if you have changed none of these items, try RUSTUP_TOOLCHAIN={})",
            env!("CARGO_PKG_RUST_VERSION")
        ),
    }
}

/// The repository's `tests` directory.
fn tests() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR")).ancestors().nth(2).unwrap()
}

fn rustdoc() -> PathBuf {
    tests().join("compatibility/api/rustdoc")
}

/// Runs a command. If it calls [`rustdoc`], the JSON goes to `dir`.
fn run(mut command: Command, dir: &Path) {
    let output = command.env("API_FOLDER", dir).env("API_UNSHIPPED", tests()).output().unwrap();
    assert!(output.status.success(), "{command:?}: {}", String::from_utf8_lossy(&output.stderr));
}
