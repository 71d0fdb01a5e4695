//! Turns a file as written into the run: expands matrices, replaces references, applies defaults, and finds
//! duplicates.

mod clusters;
mod mode;
mod scope;
mod suite;

use std::collections::BTreeMap;

use multibeam_document::diagnostic::{Code, Sink};
use multibeam_document::render::quote;
use multibeam_document::yaml::Span;

use crate::bounds::MAX_TARGETS;
use crate::mention::{Mentioned, Mentions};
use crate::name::{self, TARGET_RULE};
use crate::settings::plugins::PluginList;
use crate::settings::run::{RawRun, RunFile};
use crate::settings::suite::RawSuite;
use crate::settings::target::{RawTarget, Target};
use crate::template::{Row, Template};

use clusters::Bindings;
use scope::Writer;

/// The pattern and the reason of each entry of `alsoSkip`, by the name of its target.
pub(crate) type Skips = BTreeMap<String, Vec<[String; 2]>>;

/// Resolves the targets, and collects the files and directories that they name. The run can be used only if
/// the sink has no errors.
pub(crate) fn resolve(raw: RawRun, sink: &mut Sink<'_>) -> (RunFile, Mentions, PluginList, Skips) {
    let mut out = Writer::new(sink);
    let mut seen = Seen::default();
    let (mut run, mut plugins) = (raw.run.clone(), raw.plugins.clone());
    if let Some(at) = raw.results_dir {
        seen.mentions.add(Mentioned::Results { path: run.results.dir.clone() }, at);
    }
    if let (Some(at), Some(path)) = (raw.docker_config, &run.images.docker_config) {
        seen.mentions.add(Mentioned::DockerConfig { path: path.clone() }, at);
    }
    for target in &raw.targets {
        let suite = target.suite.over(&raw.suite).also_skipping(&target.also_skip);
        suite::check_once(&suite, target, &raw, &mut out);
        let known = scope::check(&raw, target, &suite, &mut out);
        let Some(rows) = rows(target, &mut out).filter(|_| known) else {
            continue;
        };
        if run.targets.len() + rows.len() > MAX_TARGETS {
            let span = target.matrix.as_ref().map_or(target.span, |m| m.span);
            let message = format!("more than {MAX_TARGETS} targets in one run");
            let hint = "split the file, or leave rows out with exclude".to_owned();
            out.sink.error(Code::TooLarge, span, message, Some(hint));
            break;
        }
        for row in rows {
            run.targets.extend(one(&raw, target, &suite, &row, &mut seen, &mut out));
            for (entry, env) in plugins.entries.iter_mut().zip(&raw.plugin_env) {
                let env =
                    env.iter().map(|(name, value)| (name.value.clone(), out.write(value, &row, 0)));
                entry.env.push(env.collect());
            }
            if out.is_full() {
                return (run, seen.mentions, plugins, seen.skips);
            }
        }
    }
    (run, seen.mentions, plugins, seen.skips)
}

/// What earlier targets contain, to find duplicates.
#[derive(Default)]
struct Seen {
    names: Names,
    bindings: Bindings,
    mentions: Mentions,
    skips: Skips,
}

fn rows(target: &RawTarget, out: &mut Writer<'_, '_>) -> Option<Vec<Row>> {
    match &target.matrix {
        None => Some(vec![Row::new()]),
        Some(matrix) => matrix.rows(out.sink),
    }
}

/// Resolves one entry of `targets` for one row of its matrix.
fn one(
    raw: &RawRun,
    target: &RawTarget,
    suite: &RawSuite,
    row: &Row,
    seen: &mut Seen,
    out: &mut Writer<'_, '_>,
) -> Option<Target> {
    // The most specific ones come last, and override the others.
    let mut labels: BTreeMap<String, String> = BTreeMap::new();
    for (key, value) in &raw.labels {
        labels.insert(key.value.clone(), out.write(value, row, 0));
    }
    labels.extend(row.clone());
    for (key, value) in &target.labels {
        labels.insert(key.value.clone(), out.write(value, row, 0));
    }
    let raw_suite = suite;
    let mut suite = suite::resolve(suite, row, raw, out);
    if let (Some(mode), Some(suite)) = (raw.run.mode, &mut suite) {
        mode.apply(raw_suite, suite, out);
    }
    if let (Some(at), true, Some(suite)) = (raw.certified_at, raw.run.certified, &suite) {
        suite::warn_of_whole(suite, at, out);
    }
    let name = target.name.as_ref().map(|template| out.write(template, row, 0));
    if let Some(suite) = &suite {
        seen.mentions.add_suite(name.as_deref().unwrap_or_default(), raw_suite, suite);
    }
    let clusters = clusters::resolve(raw, target, row, seen, out);
    let (template, name) = (target.name.as_ref()?, name?);
    let dir_name = match name::target_dir(&name) {
        Ok(dir) => dir,
        Err(why) => {
            let message = format!("a target cannot be named {}: {why}", quote(&name));
            out.once(Code::BadName, template.span, message, Some(TARGET_RULE.to_owned()));
            return None;
        }
    };
    seen.names.add(template, &name, &dir_name, row, out);
    let skips = target
        .also_skip
        .iter()
        .map(|skip| [&skip.pattern, &skip.reason].map(|text| out.write(text, row, 0)));
    // As for Ginkgo, an empty pattern is no filter.
    seen.skips.insert(name.clone(), skips.filter(|[pattern, _]| !pattern.is_empty()).collect());
    Some(Target { name, dir_name, labels, suite: suite?, clusters, matrix: row.clone() })
}

/// The directory names that are already in use.
#[derive(Default)]
struct Names {
    /// In lower case, because some file systems ignore case.
    taken: BTreeMap<String, (String, Span)>,
}

impl Names {
    fn add(&mut self, at: &Template, name: &str, dir: &str, row: &Row, out: &mut Writer<'_, '_>) {
        let key = dir.to_ascii_lowercase();
        let Some((first, span)) = self.taken.get(&key) else {
            self.taken.insert(key, (name.to_owned(), at.span));
            return;
        };
        let message = if first == name {
            format!("two targets are named {}", quote(name))
        } else {
            format!(
                "the targets {} and {} would share the directory {dir:?}",
                quote(first),
                quote(name)
            )
        };
        let hint = if *span != at.span {
            format!("the other one is on line {}", span.start.line)
        } else {
            let used: Vec<&str> = at.axes().map(|axis| axis.value.as_str()).collect();
            let unused = row.keys().filter(|axis| !used.contains(&axis.as_str()));
            let unused: Vec<String> = unused.map(|axis| format!("${{matrix.{axis}}}")).collect();
            if unused.is_empty() {
                "the values of the axes must differ in letters or digits".to_owned()
            } else {
                format!("both are rows of the matrix; put {} into the name", unused.join(" and "))
            }
        };
        out.once(Code::Duplicate, at.span, message, Some(hint));
    }
}
