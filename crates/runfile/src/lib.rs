//! Parses and validates run files, the YAML descriptions of Multibeam runs.
//!
//! The result is a fully resolved [`RunFile`]: defaults are applied, matrices expanded, and references replaced. For an
//! invalid file it is [`Diagnostics`] with the line, column, and a hint for each error. This crate does not open files,
//! read the environment, or start processes. Callers check whether paths exist, and resolve relative ones against the
//! directory of the run file.
//!
//! A file is read in four steps:
//!
//! 1. `multibeam_document` reads the text into a tree whose nodes have their positions;
//! 2. once the flags' [`Patch`] has changed the tree, it checks that against the tables in `settings`, which also give the
//!    [`schema()`];
//! 3. `settings` reads the valid values into structs that still contain references;
//! 4. `resolve` expands the matrices, and checks what depends on several values at once.
//!
//! Each step skips the values that an earlier step rejected, and continues with the rest. So one pass reports every
//! mistake exactly once. Checking stops early only if the file is not YAML, or is not a run file of this format.

pub mod bounds;
mod example;
mod label_filter;
mod mention;
mod mode;
mod name;
mod patch;
mod pattern;
mod resolve;
mod schema;
mod settings;
mod template;

#[cfg(test)]
mod tests;

pub use example::{Example, example_text};
pub use mention::{MentionedResource, ResourceMention};
pub use mode::Mode;
pub use multibeam_document::human::{ByteSize, HumanDuration, ParseDurationError, ParseSizeError};
pub use multibeam_document::{Code, Diagnostic, Diagnostics, Severity, SourcePosition, Styles};
pub use name::is_label_key;
pub use name::is_run_or_cluster_name;
pub use name::{MAX_RUN_OR_CLUSTER_NAME, is_target_name, target_dir_name};
pub use patch::{Flag, Merge, Patch, empty_run_file};
pub use schema::{schema, schema_text};
pub use settings::cluster::{AUTO_PROCESSES, Cluster, DEFAULT_PROCESSES, MAX_PROCESSES};
pub use settings::concurrency::{Concurrency, ConcurrencyRule};
pub use settings::coverage::{CLUSTER_NAME_PLACEHOLDER, Coverage};
pub use settings::images::Images;
pub use settings::limits::Limits;
pub use settings::plugins::{DEFAULT_PLUGIN_TIMEOUT, PluginEntry, PluginList};
pub use settings::pods::Pods;
pub use settings::results::{DEFAULT_RESULTS_DIR, Results};
use settings::run::RawRun;
pub(crate) use settings::run::{API_VERSION, KIND};
pub use settings::run::{
    Cleanup, DEFAULT_MAX_RETRIED_SPECS, DEFAULT_RETRY_TIME_LIMIT, DEFAULT_RUN_NAME, RunFile,
};
pub use settings::spec_timeout::{SpecTimeoutRule, SpecTimeouts};
pub use settings::suite::Suite;
pub use settings::target::Target;

use multibeam_document::yaml::Node;
use multibeam_document::{DiagnosticSink, Format};
use serde_json::Value;

/// The format of run files.
static RUN_FILE_FORMAT: Format = Format {
    root: &settings::RUN_SCHEMA,
    api_version: API_VERSION,
    kind: KIND,
    example: "`multibeam init` writes an example",
    shorter: "use a matrix instead of repeating targets",
};

/// A valid run file.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ParsedRunFile {
    /// The run that the file describes.
    pub run: RunFile,
    /// Probable mistakes, which should be shown but do not stop the run.
    pub warnings: Diagnostics,
    /// The files and directories that the run file names.
    pub mentions: Vec<ResourceMention>,
}

/// The result of checking a run file, which may be invalid.
#[derive(Debug)]
pub struct RunFileAnalysis {
    /// The run that the file describes, if there are no errors.
    pub run: Option<RunFile>,
    /// All errors and warnings.
    pub found: Diagnostics,
    /// The files and directories that the run file names, as far as they can be read despite errors.
    pub mentions: Vec<ResourceMention>,
    /// The configured plugins.
    pub plugins: PluginList,
    /// The pattern and the reason of each entry of `alsoSkip`, by the name of its target.
    pub skips: resolve::SkipsByTarget,
    /// The name, value, and position of each top-level key with a scalar value. Callers read run options from this
    /// list.
    pub top_level_scalars: Vec<(String, Value, SourcePosition)>,
}

/// Reads a run file. `file_name` is used only in messages.
///
/// # Errors
/// Returns every mistake in the file, including warnings.
pub fn parse(file_name: &str, text: &str) -> Result<ParsedRunFile, Diagnostics> {
    parse_bytes(file_name, text.as_bytes(), None)
}

/// Reads the bytes of a run file, and selects the specs of a mode, if there is one.
///
/// # Errors
/// Returns every mistake in the file, including warnings.
pub fn parse_bytes(
    file_name: &str,
    bytes: &[u8],
    mode: Option<Mode>,
) -> Result<ParsedRunFile, Diagnostics> {
    match read(file_name, bytes, mode, &Patch::default()) {
        RunFileAnalysis { run: Some(run), found: warnings, mentions, .. } => {
            Ok(ParsedRunFile { run, warnings, mentions })
        }
        RunFileAnalysis { found: diagnostics, .. } => Err(diagnostics),
    }
}

/// Reads as much of a run file as its errors allow, with the changes of `patch`.
pub fn read(file_name: &str, bytes: &[u8], mode: Option<Mode>, patch: &Patch) -> RunFileAnalysis {
    let mut plugins = PluginList::default();
    let mut top_level_scalars = Vec::new();
    let mut skips = resolve::SkipsByTarget::new();
    let apply_patch =
        |root: &mut Node, sink: &mut DiagnosticSink<'_>| patch.apply(root, mode.is_some(), sink);
    let (parsed, diagnostics) = multibeam_document::parse_best_effort(
        &RUN_FILE_FORMAT,
        file_name,
        bytes,
        apply_patch,
        |root, sink| {
            let raw =
                RawRun { is_patched: !patch.is_empty(), ..settings::run::read(root, mode, sink) };
            let (mut run, mentions, resolved_plugins, resolved_skips) = resolve::resolve(raw, sink);
            plugins = resolved_plugins;
            skips = resolved_skips;
            top_level_scalars.extend(root.entries().iter().filter_map(|entry| {
                let node = &entry.value;
                let number = node.integer().and_then(|number| i64::try_from(number).ok());
                let value = node.boolean().map(Value::from).or(number.map(Value::from));
                Some((
                    entry.key.value.clone(),
                    value.or(node.string().map(Value::from))?,
                    sink.locate(node.span),
                ))
            }));
            run.coverage = settings::coverage::read(root, &run.targets, sink);
            (run, mentions.with_positions(|span| sink.locate(span)))
        },
    );
    let (run, mentions) = parsed.map(|(run, mentions)| (Some(run), mentions)).unwrap_or_default();
    RunFileAnalysis {
        run: if diagnostics.has_errors() { None } else { run },
        found: diagnostics,
        mentions,
        plugins,
        skips,
        top_level_scalars,
    }
}
