//! `multibeam coverage`

mod add;
mod answer;
mod gate;
mod listen;
mod policy;
mod sql;
mod watch;

use multibeam_conformance::Minor;
use multibeam_coverage::answers::{Coverage, Scope, Used, changes, new, summary, todo};
use multibeam_coverage::page::page;
use multibeam_coverage::{Store, StoreError};
use multibeam_runner::coverage::store::STORE;
use multibeam_runner::files::write_file;
use serde::Serialize;

use self::answer::{json, json_list, note_age, noted};
use crate::args::{
    ColorChoice, CoverageArgs, CoverageCommand, DiffArgs, Grouping, HtmlArgs, ScopeArgs,
    SummaryArgs, UntestedArgs,
};
use crate::error::{CliError, Exit};
use crate::terminal::{Style, print_text, style};
use crate::view::coverage as view;

/// Reads audit logs, and answers what tests use.
pub(super) fn run(args: &CoverageArgs, color: ColorChoice) -> Result<Exit, CliError> {
    let path = args.store.clone().unwrap_or_else(|| args.results.join(STORE));
    let style = style(color);
    let store = || Store::open(&path);
    print_text(&match &args.command {
        CoverageCommand::Add(args) => return add::run(args, &path),
        CoverageCommand::Gate(args) => return gate::run(args, &store()?, style),
        CoverageCommand::Html(args) => return html(args, &store()?),
        CoverageCommand::Watch(args) => return watch::run(args, &path),
        CoverageCommand::Policy(args) => policy::text(args.installer).to_owned(),
        CoverageCommand::Sql(args) => return sql::run(args, &path, style),
        CoverageCommand::Diff(args) => difference(args, &store()?, style)?,
        CoverageCommand::Summary(args) => counts(args, &store()?, style)?,
        CoverageCommand::Untested(args) => untested(args, &store()?, style)?,
        CoverageCommand::Tests(args) => {
            let used = Used::Operation(&args.operation);
            touches(&args.scope, used, &store()?, style)?
        }
        CoverageCommand::Operations(args) => {
            let used = args.test.as_deref().map_or(Used::Any, Used::Test);
            touches(&args.scope, used, &store()?, style)?
        }
        CoverageCommand::New(args) => {
            let store = store()?;
            let scope = scope(args, &store)?;
            store.check_earlier(scope.release)?;
            let coverage = store.coverage(&scope)?;
            shown(args, &new(&coverage, scope.release), |new| view::new(new, &scope, style))?
        }
        CoverageCommand::Unmatched(args) => {
            let store = store()?;
            let unmatched = store.unmatched(&scope(args, &store)?)?;
            shown(args, &unmatched, |unmatched| view::unmatched(unmatched, style))?
        }
        CoverageCommand::Runs(args) => {
            let runs = store()?.all_runs()?;
            if args.json { json_list(&runs)? } else { view::runs(&runs, style) }
        }
        CoverageCommand::Remove(args) => {
            // A mistake changes nothing, not even the format of the store.
            store()?.scope(None, Some(&args.run))?;
            let names = Store::create(&path)?.remove(&args.run)?;
            format!("removed {}\n", names.join(", "))
        }
        CoverageCommand::Progress(args) => {
            let store = store()?;
            note_age(store.scope(None, None)?.release, &store)?;
            let progress = store.progress()?;
            if args.json { json_list(&progress)? } else { view::progress(&progress, style) }
        }
    })?;
    Ok(Exit::SUCCESS)
}

fn scope(args: &ScopeArgs, store: &Store) -> Result<Scope, StoreError> {
    noted(store.scope(args.release, args.run.as_deref())?, store)
}

fn counts(args: &SummaryArgs, store: &Store, style: Style) -> Result<String, CliError> {
    let scope = scope(&args.scope, store)?;
    if args.by == Some(Grouping::Sig) {
        let sigs = view::by_sig(&store.touches(&scope, Used::Any)?);
        return shown(&args.scope, &sigs, |sigs| view::sigs(sigs, style));
    }
    let coverage = store.coverage(&scope)?;
    let summary = summary(scope, &coverage);
    Ok(match args.by {
        _ if args.scope.json => json(&summary)?,
        Some(Grouping::Group) => view::parts(&summary.categories, style),
        Some(Grouping::Kind) => view::parts(&summary.kinds, style),
        _ => view::summary(&summary, style),
    })
}

fn untested(args: &UntestedArgs, store: &Store, style: Style) -> Result<String, CliError> {
    let coverage = store.coverage(&scope(&args.scope, store)?)?;
    let is_wanted = |entry: &&Coverage| {
        if args.all { !entry.tested } else { entry.is_eligible() && !entry.conformance }
    };
    let untested: Vec<&Coverage> = coverage.iter().filter(is_wanted).collect();
    if !args.scope.json {
        return Ok(view::untested(&untested, style));
    }
    #[derive(Serialize)]
    struct Untested<'a> {
        #[serde(flatten)]
        coverage: &'a Coverage,
        todo: String,
    }
    let with_todo = untested.iter().map(|coverage| Untested { coverage, todo: todo(coverage) });
    json_list(&Vec::from_iter(with_todo))
}

fn touches(
    args: &ScopeArgs,
    used: Used<'_>,
    store: &Store,
    style: Style,
) -> Result<String, CliError> {
    let scope = scope(args, store)?;
    let touches = store.touches(&scope, used)?;
    if touches.is_empty() && matches!(used, Used::Test(_)) {
        let what = format!("no such test has sent a request in {}", scope.release);
        return Err(CliError::input(what).hint("`multibeam coverage operations` lists all tests"));
    }
    shown(args, &touches, |touches| view::touches(touches, style))
}

fn shown<T: Serialize>(
    args: &ScopeArgs,
    found: &[T],
    text: impl FnOnce(&[T]) -> String,
) -> Result<String, CliError> {
    if args.json { json_list(found) } else { Ok(text(found)) }
}

/// What a user means by the name of a run or a release.
fn named(store: &Store, name: &str) -> Result<Scope, StoreError> {
    match Minor::parse(name) {
        Some(release) if !store.runs()?.iter().any(|run| run == name) => {
            noted(store.scope(Some(release), None)?, store)
        }
        _ => noted(store.scope(None, Some(name))?, store),
    }
}

fn difference(args: &DiffArgs, store: &Store, style: Style) -> Result<String, CliError> {
    let [before, after] = [&args.before, &args.after]
        .map(|name| named(store, name).and_then(|scope| store.coverage(&scope)));
    let changes = changes(&before?, &after?);
    if args.json { json_list(&changes) } else { Ok(view::changes(&changes, style)) }
}

fn html(args: &HtmlArgs, store: &Store) -> Result<Exit, CliError> {
    let scope = store.scope(args.release, args.run.as_deref())?;
    note_age(scope.release, store)?;
    let coverage = store.coverage(&scope)?;
    let page = page(&summary(scope, &coverage), &coverage, &store.progress()?);
    write_file(&args.output, page.as_bytes())?;
    Ok(Exit::SUCCESS)
}
