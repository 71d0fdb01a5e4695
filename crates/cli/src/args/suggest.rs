//! Improves the suggestions in clap's errors.

use std::ffi::OsString;
use std::path::Path;

use clap::builder::StyledStr;
use clap::error::{ContextKind, ContextValue, ErrorKind};
use multibeam_text::shell::quote_word;

use super::help::command_names;

/// Adds the command that was probably meant. `argv` starts with the name of the binary.
pub(crate) fn add_suggestions(mut error: clap::Error, argv: &[OsString]) -> clap::Error {
    match (
        error.kind(),
        error.get(ContextKind::InvalidSubcommand),
        error.get(ContextKind::InvalidArg),
    ) {
        // Clap's measure of similarity misses swapped letters in short names.
        (ErrorKind::InvalidSubcommand, Some(ContextValue::String(typed)), _)
            if argv.get(1).is_some_and(|first| first == &**typed) =>
        {
            let similar = command_names().filter(|name| strsim::osa_distance(name, typed) == 1);
            let similar: Vec<_> = similar.map(str::to_owned).collect();
            if !similar.is_empty() {
                error.insert(ContextKind::SuggestedSubcommand, ContextValue::Strings(similar));
            }
        }
        (ErrorKind::MissingRequiredArgument, _, Some(ContextValue::Strings(missing)))
            if missing.iter().any(|flag| flag.contains("--file ")) =>
        {
            let quoted_args: Vec<_> = argv
                .iter()
                .skip(1)
                .map(|text| quote_word(&text.to_string_lossy()).to_string())
                .collect();
            if let Some(tip) = run_file_tip(&quoted_args.join(" ")) {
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

/// Suggests `-f run.yaml`, if the current directory has that file.
pub(crate) fn run_file_tip(command: &str) -> Option<String> {
    Path::new("run.yaml")
        .is_file()
        .then(|| format!("`multibeam {command} -f run.yaml` uses the run file in this directory"))
}
