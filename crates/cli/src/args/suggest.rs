//! Improves the suggestions in clap's errors.

use std::ffi::OsString;
use std::path::Path;

use clap::builder::StyledStr;
use clap::error::{ContextKind, ContextValue, ErrorKind};
use multibeam_text::shell::word;

use super::help::command_names;

/// Adds the command that was probably meant. `line` starts with the name of the binary.
pub(crate) fn improve(mut error: clap::Error, line: &[OsString]) -> clap::Error {
    match (
        error.kind(),
        error.get(ContextKind::InvalidSubcommand),
        error.get(ContextKind::InvalidArg),
    ) {
        // Clap's measure of similarity misses swapped letters in short names.
        (ErrorKind::InvalidSubcommand, Some(ContextValue::String(typed)), _)
            if line.get(1).is_some_and(|first| first == &**typed) =>
        {
            let near = command_names().filter(|name| strsim::osa_distance(name, typed) == 1);
            let near = Vec::from_iter(near.map(str::to_owned));
            if !near.is_empty() {
                error.insert(ContextKind::SuggestedSubcommand, ContextValue::Strings(near));
            }
        }
        (ErrorKind::MissingRequiredArgument, _, Some(ContextValue::Strings(missing)))
            if missing.iter().any(|flag| flag.contains("--file ")) =>
        {
            let words = Vec::from_iter(
                line.iter().skip(1).map(|text| word(&text.to_string_lossy()).to_string()),
            );
            if let Some(tip) = run_file_tip(&words.join(" ")) {
                error.insert(
                    ContextKind::Suggested,
                    ContextValue::StyledStrs(vec![StyledStr::from(tip)]),
                );
            }
        }
        _ => {}
    }
    error
}

/// Suggests the usual run file, if this directory has it.
pub(crate) fn run_file_tip(command: &str) -> Option<String> {
    Path::new("run.yaml")
        .is_file()
        .then(|| format!("`multibeam {command} -f run.yaml` uses the run file in this directory"))
}
