//! `multibeam coverage`

mod add;
mod listen;
mod policy;
mod watch;

use std::path::Path;

use multibeam_conformance::Minor;
use multibeam_coverage::answers::{
    Answer, Cell, Coverage, Scope, Used, changes, gate, new, summary, todo,
};
use multibeam_coverage::page::page;
use multibeam_coverage::{Store, StoreError};
use serde::Serialize;
use serde_json::{Map, Value};

use crate::args::{
    ColorChoice, CoverageArgs, CoverageCommand, DiffArgs, GateArgs, GateFormat, Grouping, HtmlArgs,
    ScopeArgs, SqlArgs, SqlFormat, SummaryArgs, UntestedArgs,
};
use crate::audit::store::STORE;
use crate::error::{CliError, Exit};
use crate::files::{read_text, write_file};
use crate::terminal::{Style, note, print_text, style};
use crate::view::coverage as view;

/// Reads audit logs, and answers what tests use.
pub(super) fn run(args: &CoverageArgs, color: ColorChoice) -> Result<Exit, CliError> {
    let path = args.store.clone().unwrap_or_else(|| args.results.join(STORE));
    let style = style(color);
    let store = || Store::open(&path);
    print_text(&match &args.command {
        CoverageCommand::Add(args) => return add::run(args, &path),
        CoverageCommand::Gate(args) => return check(args, &store()?, style),
        CoverageCommand::Html(args) => return html(args, &store()?),
        CoverageCommand::Watch(args) => return watch::run(args, &path),
        CoverageCommand::Policy(args) => policy::text(args.installer).to_owned(),
        CoverageCommand::Sql(args) => sql(args, &path, style)?,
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
        CoverageCommand::Progress(args) => {
            let progress = store()?.progress()?;
            if args.json { json(&progress)? } else { view::progress(&progress, style) }
        }
    })?;
    Ok(Exit::SUCCESS)
}

fn scope(args: &ScopeArgs, store: &Store) -> Result<Scope, StoreError> {
    noted(store.scope(args.release, args.run.as_deref())?, store)
}

/// Says so if nothing is tested only because there is no log.
fn noted(scope: Scope, store: &Store) -> Result<Scope, StoreError> {
    if !store.has_log(scope.release)? {
        note(format_args!("no log of {} was added, so nothing counts as tested", scope.release));
    }
    Ok(scope)
}

fn counts(args: &SummaryArgs, store: &Store, style: Style) -> Result<String, CliError> {
    let scope = scope(&args.scope, store)?;
    if args.by == Some(Grouping::Sig) {
        let sigs = view::by_sig(&store.touches(&scope, Used::Any)?);
        return shown(&args.scope, &sigs, |sigs| view::sigs(sigs, style));
    }
    let coverage = store.coverage(&scope)?;
    shown(&args.scope, &summary(scope, &coverage), |summary| match args.by {
        Some(Grouping::Group) => view::parts(&summary.categories, style),
        Some(Grouping::Kind) => view::parts(&summary.kinds, style),
        _ => view::summary(summary, style),
    })
}

fn untested(args: &UntestedArgs, store: &Store, style: Style) -> Result<String, CliError> {
    let coverage = store.coverage(&scope(&args.scope, store)?)?;
    let is_wanted = |it: &&Coverage| match args.all {
        true => !it.tested,
        false => it.is_eligible() && !it.conformance,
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
    json(
        &untested
            .iter()
            .map(|coverage| Untested { coverage, todo: todo(coverage) })
            .collect::<Vec<_>>(),
    )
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
        return Err(CliError::input(format!(
            "no such test has sent a request in {} (hint: `multibeam coverage operations` lists all tests)",
            scope.release
        )));
    }
    shown(args, &touches, |touches| view::touches(touches, style))
}

fn shown<T: Serialize>(
    args: &ScopeArgs,
    found: &T,
    text: impl FnOnce(&T) -> String,
) -> Result<String, CliError> {
    if args.json { json(found) } else { Ok(text(found)) }
}

fn json(found: &impl Serialize) -> Result<String, CliError> {
    let text = serde_json::to_string_pretty(found);
    text.map(|text| text + "\n").map_err(|error| CliError::environment(error.to_string()))
}

/// What a user means by the name of a run or a release.
fn named(store: &Store, name: &str) -> Result<Scope, StoreError> {
    match Minor::parse(name) {
        Some(release) if !store.runs()?.iter().any(|run| run == name) => {
            noted(store.scope(Some(release), None)?, store)
        }
        _ => store.scope(None, Some(name)),
    }
}

fn difference(args: &DiffArgs, store: &Store, style: Style) -> Result<String, CliError> {
    let [before, after] = [&args.before, &args.after]
        .map(|name| named(store, name).and_then(|scope| store.coverage(&scope)));
    let changes = changes(&before?, &after?);
    if args.json { json(&changes) } else { Ok(view::changes(&changes, style)) }
}

fn html(args: &HtmlArgs, store: &Store) -> Result<Exit, CliError> {
    let scope = store.scope(args.release, args.run.as_deref())?;
    let coverage = store.coverage(&scope)?;
    let page = page(&summary(scope, &coverage), &coverage, &store.progress()?);
    write_file(&args.output, page.as_bytes())?;
    Ok(Exit::SUCCESS)
}

fn check(args: &GateArgs, store: &Store, style: Style) -> Result<Exit, CliError> {
    let scope = store.scope(args.release, None)?;
    store.check_earlier(scope.release)?;
    let scope = noted(scope, store)?;
    let mut coverage = store.coverage(&scope)?;
    if let Some(list) = &args.not_eligible {
        let names = listed(list)?;
        for it in &mut coverage {
            it.not_eligible = names.contains(&it.operation).then(|| list.display().to_string());
        }
    }
    if let Some(list) = &args.pending {
        let names = listed(list)?;
        for it in &mut coverage {
            it.pending = names.contains(&it.operation);
        }
    }
    let missing = gate(&coverage, scope.release);
    let passed = missing.is_empty();
    let new = new(&coverage, scope.release);
    let gate = view::Gate { release: scope.release, passed, missing, new };
    print_text(&match args.format {
        _ if args.json => json(&gate)?,
        GateFormat::Json => json(&gate)?,
        GateFormat::Text => view::gate_text(&gate, style),
        GateFormat::Junit => view::junit(&gate),
    })?;
    Ok(if passed { Exit::SUCCESS } else { Exit::FAILED })
}

/// The operations in a list: names in lines, or in one of Kubernetes' YAML files, whose entries are `- NAME` or
/// `- endpoint: NAME`.
fn listed(path: &Path) -> Result<Vec<String>, CliError> {
    let text = read_text(path)?;
    let names = text.lines().filter_map(|line| {
        let line = line.split(" #").next()?.trim();
        let name = line.strip_prefix("- ").unwrap_or(line).trim_start();
        let name = name.strip_prefix("endpoint:").unwrap_or(name).trim().trim_matches(['"', '\'']);
        let is_name = !name.is_empty() && name.chars().all(|c| c.is_ascii_alphanumeric());
        is_name.then(|| name.to_owned())
    });
    Ok(names.collect())
}

fn sql(args: &SqlArgs, path: &Path, style: Style) -> Result<String, CliError> {
    let answer = Store::open_for_queries(path)?.query(&args.query)?;
    let format = if args.json { SqlFormat::Json } else { args.format };
    if format == SqlFormat::Json {
        return json(&objects(answer));
    }
    let rows =
        answer.rows.into_iter().map(|row| row.into_iter().map(cell_text).collect::<Vec<_>>());
    if format == SqlFormat::Csv {
        let quoted = |cells: Vec<String>| {
            let cells: Vec<String> = cells.iter().map(|cell| quoted(cell)).collect();
            cells.join(",") + "\n"
        };
        return Ok([answer.columns].into_iter().chain(rows).map(quoted).collect());
    }
    let mut table = view::Table::new(answer.columns);
    rows.for_each(|row| table.row(row));
    Ok(table.paint(style))
}

fn cell_text(cell: Cell) -> String {
    match cell {
        Cell::Null => String::new(),
        Cell::Integer(number) => number.to_string(),
        Cell::Real(number) => number.to_string(),
        Cell::Text(text) => text,
    }
}

/// A cell of a CSV file.
fn quoted(cell: &str) -> String {
    if cell.contains(['"', ',', '\n', '\r']) {
        return format!("\"{}\"", cell.replace('"', "\"\""));
    }
    cell.to_owned()
}

fn objects(answer: Answer) -> Vec<Map<String, Value>> {
    let value = |cell| match cell {
        Cell::Null => Value::Null,
        Cell::Integer(number) => number.into(),
        Cell::Real(number) => number.into(),
        Cell::Text(text) => text.into(),
    };
    let object = |row: Vec<Cell>| {
        answer.columns.iter().cloned().zip(row.into_iter().map(value)).collect::<Map<_, _>>()
    };
    answer.rows.into_iter().map(object).collect()
}
