//! `multibeam coverage`: reports which Kubernetes API operations the tests use, based on audit logs.

mod add;
mod gate;
mod listen;
mod output;
mod policy;
mod sql;
mod watch;

use multibeam_conformance::MinorRelease;
use multibeam_coverage::answers::{
    OperationCoverage, Scope, UsageFilter, changes, new_operations, suggest_test, summary,
};
use multibeam_coverage::page::page;
use multibeam_coverage::{Store, StoreError};
use multibeam_runs::coverage::store::COVERAGE_DB_FILE;
use multibeam_support::files::write_file;
use serde::Serialize;

use self::output::{note_if_outdated, note_missing_data, versioned_json, versioned_json_list};
use crate::args::{
    ColorChoice, CoverageArgs, CoverageCommand, DiffArgs, Grouping, HtmlArgs, ScopeArgs,
    SummaryArgs, UntestedArgs,
};
use crate::error::{CliError, Exit};
use crate::terminal::{Style, print_text, stdout_style};
use crate::view::coverage as view;

/// Runs the subcommand.
pub(super) fn run(args: &CoverageArgs, color: ColorChoice) -> Result<Exit, CliError> {
    let store_path = args.store.clone().unwrap_or_else(|| args.results.join(COVERAGE_DB_FILE));
    let style = stdout_style(color);
    let store = || Store::open(&store_path);
    print_text(&match &args.command {
        CoverageCommand::Add(args) => return add::run(args, &store_path),
        CoverageCommand::Gate(args) => return gate::run(args, &store()?, style),
        CoverageCommand::Html(args) => return write_html_report(args, &store()?),
        CoverageCommand::Watch(args) => return watch::run(args, &store_path),
        CoverageCommand::Policy(args) => policy::text(args.installer).to_owned(),
        CoverageCommand::Sql(args) => return sql::run(args, &store_path, style),
        CoverageCommand::Diff(args) => render_diff(args, &store()?, style)?,
        CoverageCommand::Summary(args) => render_summary(args, &store()?, style)?,
        CoverageCommand::Untested(args) => render_untested(args, &store()?, style)?,
        CoverageCommand::Tests(args) => {
            let filter = UsageFilter::Operation(&args.operation);
            render_usage(&args.scope, filter, &store()?, style)?
        }
        CoverageCommand::Operations(args) => {
            let filter = args.test.as_deref().map_or(UsageFilter::Any, UsageFilter::Test);
            render_usage(&args.scope, filter, &store()?, style)?
        }
        CoverageCommand::New(args) => {
            let store = store()?;
            let scope = resolve_scope(args, &store)?;
            store.ensure_new_operations_known(scope.release)?;
            let coverage = store.coverage(&scope)?;
            render_list(args, &new_operations(&coverage, scope.release), |new| {
                view::new_operations_table(new, &scope, style)
            })?
        }
        CoverageCommand::Unmatched(args) => {
            let store = store()?;
            let unmatched = store.unmatched(&resolve_scope(args, &store)?)?;
            render_list(args, &unmatched, |unmatched| view::unmatched_table(unmatched, style))?
        }
        CoverageCommand::Runs(args) => {
            let runs = store()?.all_runs()?;
            if args.json { versioned_json_list(&runs)? } else { view::runs_table(&runs, style) }
        }
        CoverageCommand::Remove(args) => {
            // Check the run's name with a read-only store first. Opening the store for writing may upgrade its format,
            // which a mistyped name must not cause.
            store()?.resolve_scope(None, Some(&args.run))?;
            let names = Store::create(&store_path)?.remove_run(&args.run)?;
            format!("removed {}\n", names.join(", "))
        }
        CoverageCommand::Progress(args) => {
            let store = store()?;
            note_if_outdated(store.resolve_scope(None, None)?.release, &store)?;
            let progress = store.progress()?;
            if args.json {
                versioned_json_list(&progress)?
            } else {
                view::progress_table(&progress, style)
            }
        }
    })?;
    Ok(Exit::SUCCESS)
}

/// The release and run that the flags select. Prints a note if their data is missing or outdated.
fn resolve_scope(args: &ScopeArgs, store: &Store) -> Result<Scope, StoreError> {
    note_missing_data(store.resolve_scope(args.release, args.run.as_deref())?, store)
}

fn render_summary(args: &SummaryArgs, store: &Store, style: Style) -> Result<String, CliError> {
    let scope = resolve_scope(&args.scope, store)?;
    if args.by == Some(Grouping::Sig) {
        let sigs = view::count_by_sig(&store.operation_usage(&scope, UsageFilter::Any)?);
        return render_list(&args.scope, &sigs, |sigs| view::sig_table(sigs, style));
    }
    let coverage = store.coverage(&scope)?;
    let summary = summary(scope, &coverage);
    if args.scope.json {
        return versioned_json(&summary);
    }
    Ok(match args.by {
        Some(Grouping::Group) => view::breakdown_table(&summary.categories, style),
        Some(Grouping::Kind) => view::breakdown_table(&summary.kinds, style),
        _ => view::summary_table(&summary, style),
    })
}

fn render_untested(args: &UntestedArgs, store: &Store, style: Style) -> Result<String, CliError> {
    let coverage = store.coverage(&resolve_scope(&args.scope, store)?)?;
    let is_untested = |entry: &&OperationCoverage| {
        if args.all { !entry.tested } else { entry.needs_conformance_test() && !entry.conformance }
    };
    let untested: Vec<&OperationCoverage> = coverage.iter().filter(is_untested).collect();
    if !args.scope.json {
        return Ok(view::untested_table(&untested, style));
    }
    #[derive(Serialize)]
    struct UntestedOperation<'a> {
        #[serde(flatten)]
        coverage: &'a OperationCoverage,
        #[serde(rename = "todo")]
        suggested_test: String,
    }
    let with_suggestions: Vec<_> = untested
        .iter()
        .map(|coverage| UntestedOperation { coverage, suggested_test: suggest_test(coverage) })
        .collect();
    versioned_json_list(&with_suggestions)
}

/// Renders which tests use which API operations, limited by `filter`.
fn render_usage(
    args: &ScopeArgs,
    filter: UsageFilter<'_>,
    store: &Store,
    style: Style,
) -> Result<String, CliError> {
    let scope = resolve_scope(args, store)?;
    let usage = store.operation_usage(&scope, filter)?;
    if usage.is_empty() && matches!(filter, UsageFilter::Test(_)) {
        let message = format!("no such test has sent a request in {}", scope.release);
        return Err(
            CliError::input(message).hint("`multibeam coverage operations` lists all tests")
        );
    }
    render_list(args, &usage, |usage| view::usage_table(usage, style))
}

fn render_list<T: Serialize>(
    args: &ScopeArgs,
    items: &[T],
    render_text: impl FnOnce(&[T]) -> String,
) -> Result<String, CliError> {
    if args.json { versioned_json_list(items) } else { Ok(render_text(items)) }
}

/// Resolves the name of a run or a release. If both match, the run wins.
fn scope_by_name(store: &Store, name: &str) -> Result<Scope, StoreError> {
    match MinorRelease::parse(name) {
        Some(release) if !store.run_names()?.iter().any(|run| run == name) => {
            note_missing_data(store.resolve_scope(Some(release), None)?, store)
        }
        _ => note_missing_data(store.resolve_scope(None, Some(name))?, store),
    }
}

fn render_diff(args: &DiffArgs, store: &Store, style: Style) -> Result<String, CliError> {
    let [before, after] = [&args.before, &args.after]
        .map(|name| scope_by_name(store, name).and_then(|scope| store.coverage(&scope)));
    let changes = changes(&before?, &after?);
    if args.json { versioned_json_list(&changes) } else { Ok(view::changes_table(&changes, style)) }
}

fn write_html_report(args: &HtmlArgs, store: &Store) -> Result<Exit, CliError> {
    let scope = store.resolve_scope(args.release, args.run.as_deref())?;
    note_if_outdated(scope.release, store)?;
    let coverage = store.coverage(&scope)?;
    let page = page(&summary(scope, &coverage), &coverage, &store.progress()?);
    write_file(&args.output, page.as_bytes())?;
    Ok(Exit::SUCCESS)
}
