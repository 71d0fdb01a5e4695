//! `multibeam coverage gate`: fails if a release added API operations without conformance tests.

use std::collections::BTreeSet;
use std::path::Path;

use multibeam_coverage::Store;
use multibeam_coverage::answers::{OperationCoverage, gate_failures, new_operations};
use multibeam_coverage::operations::{all_built_in, parse_operation_names};
use multibeam_model::judgement::{Evidence, Judgement};
use multibeam_support::files::read_text;
use multibeam_text::with_hint;

use super::output::{note_if_outdated, versioned_json};
use crate::args::{GateArgs, GateFormat};
use crate::error::{CliError, Exit};
use crate::terminal::{Style, count, print_note, print_text, warn};
use crate::view::coverage as view;

/// Checks whether the new operations of a release have conformance tests.
pub(super) fn run(args: &GateArgs, store: &Store, style: Style) -> Result<Exit, CliError> {
    let mut scope = store.resolve_scope(args.release, args.run.as_deref())?;
    store.ensure_new_operations_known(scope.release)?;
    note_if_outdated(scope.release, store)?;
    if scope.run.is_none() {
        let newest = store.newest_run(scope.release)?.ok_or_else(|| {
            let message = format!("no log of {} was added", scope.release);
            CliError::new(Judgement::default().into(), message)
                .hint("`multibeam coverage add LOG` adds one")
        })?;
        print_note(with_hint(format!("the newest run is {newest}"), "--run NAME judges another"));
        scope.run = Some(newest);
    }
    let has_old_requests = args.run.is_none() && store.spans_several_days(&scope)?;
    let mut coverage = store.coverage(&scope)?;
    if let Some(list) = &args.not_eligible {
        let names = read_operation_names(list, &coverage)?;
        for entry in &mut coverage {
            let is_listed = names.contains(&entry.operation.to_lowercase());
            entry.not_eligible = is_listed.then(|| list.display().to_string());
        }
    }
    if let Some(list) = &args.pending {
        let names = read_operation_names(list, &coverage)?;
        for entry in &mut coverage {
            entry.pending = names.contains(&entry.operation.to_lowercase());
        }
    }
    let missing = gate_failures(&coverage, scope.release);
    let passed = missing.is_empty();
    let added_operations = new_operations(&coverage, scope.release);
    let gate = view::GateResult {
        release: scope.release,
        passed,
        untested: missing,
        new_operations: added_operations,
    };
    if passed && has_old_requests {
        let message = "the newest run has the requests of several days, so an old one may hide a removed test";
        return Err(CliError::new(Judgement::default().into(), message)
            .hint("import only the newest log, or choose a run with --run"));
    }
    let format = if args.json { GateFormat::Json } else { args.format };
    print_text(&match format {
        GateFormat::Json => versioned_json(&gate)?,
        GateFormat::Text => view::gate_text(&gate, style),
        GateFormat::Junit => view::gate_junit(&gate),
    })?;
    Ok(Judgement::from_iter([if passed { Evidence::Good } else { Evidence::Failure }]).into())
}

/// Reads operation names from a file, in lower case. Warns about names that exist in no release.
fn read_operation_names(
    path: &Path,
    coverage: &[OperationCoverage],
) -> Result<BTreeSet<String>, CliError> {
    let text = read_text(path)?;
    let built_in = all_built_in()
        .into_iter()
        .map(|built_in_entry| built_in_entry.operation.name.to_lowercase());
    let valid_names: BTreeSet<_> =
        built_in.chain(coverage.iter().map(|entry| entry.operation.to_lowercase())).collect();
    let (recognized, unknown): (Vec<_>, Vec<_>) =
        parse_operation_names(&text).partition(|name| valid_names.contains(&name.to_lowercase()));
    if let Some(first) = unknown.first() {
        let names = count(unknown.len(), "unknown operation");
        warn(format_args!("{} has {names}, such as {first}", path.display()));
    }
    Ok(recognized.into_iter().map(str::to_lowercase).collect())
}
