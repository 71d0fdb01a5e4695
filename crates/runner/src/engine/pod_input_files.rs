//! Collects the files that a suite's arguments name, for copying into worker pods. A file's path in a pod is
//! [`POD_INPUTS_DIR`] followed by its path on this host. A resumed run can therefore recover the host paths from the
//! stored arguments.

use std::collections::BTreeMap;
use std::path::Path;

use multibeam_ginkgo::argv::given::{last_flag_value, replace_values};
use multibeam_kubernetes::pods::POD_INPUTS_DIR;
use multibeam_model::run::{RunSpec, SuiteSpec};
use multibeam_support::error::Error;
use multibeam_support::files::read_limited;

use crate::setup::suites::arguments::{absolute_path_if_exists, replace_path_arguments};

/// The largest file that is copied into pods.
const MAX_INPUT_BYTES: usize = 16 << 20;

/// The flag for a storage driver manifest, which references further files.
const DRIVER_FLAG: &str = "storage.testdriver";

/// The contents of files, by their absolute paths on this host.
pub(super) type InputFiles = BTreeMap<String, Vec<u8>>;

/// Rewrites file arguments to the paths of their copies in pods.
pub(crate) fn redirect_file_arguments(suite: &mut SuiteSpec) {
    let base = Path::new(suite.working_dir.as_deref().unwrap_or("."));
    replace_path_arguments(&mut suite.args, base, |_, path| {
        Path::new(&path).is_file().then(|| format!("{POD_INPUTS_DIR}{path}"))
    });
}

/// Reads the files that the pods of a run need.
///
/// # Errors
/// When a file cannot be read, or is too large.
pub(super) fn read_all(spec: &RunSpec) -> Result<InputFiles, Error> {
    let mut inputs = InputFiles::new();
    for suite in spec.targets.iter().map(|target| &target.suite) {
        let mut pending = Vec::new();
        replace_values(&mut suite.args.clone(), |name, value| {
            let path = value.strip_prefix(POD_INPUTS_DIR)?;
            pending.push((path.to_owned(), name == DRIVER_FLAG));
            None
        });
        let root = last_flag_value(&suite.args, "repo-root").unwrap_or_else(|| ".".to_owned());
        while let Some((path, is_driver)) = pending.pop() {
            let mut bytes = read_limited(Path::new(&path), MAX_INPUT_BYTES).map_err(|error| {
                Error::input(format!("cannot copy {path} into the worker pods")).caused_by(error)
            })?;
            if is_driver && let Ok(text) = std::str::from_utf8(&bytes) {
                let bases = [Path::new(&root), Path::new(&path).parent().unwrap_or(Path::new("/"))];
                let redirected = redirect_class_files(text, |name| {
                    let file = bases.iter().map(|base| base.join(name)).find(|path| path.is_file());
                    let class_path = absolute_path_if_exists(&file?)?;
                    pending.push((class_path.clone(), false));
                    Some(format!("{POD_INPUTS_DIR}{class_path}"))
                });
                bytes = redirected.into_bytes();
            }
            inputs.insert(path, bytes);
        }
    }
    Ok(inputs)
}

/// Replaces the `FromFile` paths, which name StorageClass and similar files, in a storage driver manifest. The manifest
/// is YAML or JSON.
fn redirect_class_files(text: &str, mut replace: impl FnMut(&str) -> Option<String>) -> String {
    const KEY: &str = "FromFile";
    let mut parts = text.split(KEY);
    let mut out = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        let value = part.trim_start_matches(['"', '\'', ':', ' ']);
        let name =
            value.split(['"', '\'', ',', '}', '#', '\n']).next().unwrap_or_default().trim_end();
        out += KEY;
        out += &replace(name).map_or_else(|| part.to_owned(), |new| part.replacen(name, &new, 1));
    }
    out
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn classes_are_found_in_yaml_and_json() {
        let text = "StorageClass:\n  FromFile: sc.yaml # ours\nA: {FromFile: gone.yaml}\n\"B\": {\"FromFile\": \"a b.yaml\"}";
        let new =
            redirect_class_files(text, |name| (name != "gone.yaml").then(|| format!("/in/{name}")));
        assert_eq!(new, text.replace("sc.y", "/in/sc.y").replace("a b", "/in/a b"));
    }
}
