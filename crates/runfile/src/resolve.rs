//! Resolves a parsed run file into a run: expands matrices into targets, replaces `${...}` references, applies
//! defaults, and finds duplicates.

mod clusters;
mod expand;
mod mode;
mod suite;

use std::collections::BTreeMap;

use multibeam_document::diagnostic::{Code, DiagnosticSink};
use multibeam_document::render::quote;
use multibeam_document::yaml::Span;

use crate::bounds::MAX_TARGETS;
use crate::mention::{MentionedResource, ResourceMentions};
use crate::name::{self, TARGET_NAME_RULE};
use crate::settings::plugins::PluginList;
use crate::settings::run::{RawRun, RunFile};
use crate::settings::suite::RawSuite;
use crate::settings::target::{RawTarget, Target};
use crate::template::{MatrixRow, Template};

use clusters::ClusterNameRegistry;
use expand::TemplateExpander;

/// The pattern and the reason of each entry of `alsoSkip`, by the name of its target.
pub(crate) type SkipsByTarget = BTreeMap<String, Vec<[String; 2]>>;

/// Resolves the targets, and collects the files and directories that they mention. The run is usable only if no error
/// was reported to `sink`.
pub(crate) fn resolve(
    raw: RawRun,
    sink: &mut DiagnosticSink<'_>,
) -> (RunFile, ResourceMentions, PluginList, SkipsByTarget) {
    let mut expander = TemplateExpander::new(sink);
    let mut state = ResolveState::default();
    let mut run = raw.run.clone();
    let mut plugins = raw.plugins.clone();
    if let Some(path_span) = raw.results_dir_span {
        state.mentions.add(MentionedResource::Results { path: run.results.dir.clone() }, path_span);
    }
    if let (Some(path_span), Some(path)) = (raw.docker_config_span, &run.images.docker_config) {
        state.mentions.add(MentionedResource::DockerConfig { path: path.clone() }, path_span);
    }
    for target in &raw.targets {
        let suite = target.suite.with_defaults_from(&raw.suite).with_skips(&target.also_skip);
        suite::check_row_independent(&suite, &raw, &mut expander);
        let has_valid_references =
            expand::check_axis_references(&raw, target, &suite, &mut expander);
        let Some(rows) = matrix_rows(target, &mut expander) else { continue };
        if !has_valid_references {
            continue;
        }
        if run.targets.len() + rows.len() > MAX_TARGETS {
            let span = target.matrix.as_ref().map_or(target.span, |m| m.span);
            let message = format!("more than {MAX_TARGETS} targets in one run");
            let hint = "split the file, or leave rows out with exclude".to_owned();
            expander.sink.error(Code::TooLarge, span, message, Some(hint));
            break;
        }
        for row in rows {
            run.targets.extend(resolve_target(
                &raw,
                target,
                &suite,
                &row,
                &mut state,
                &mut expander,
            ));
            for (entry, env) in plugins.entries.iter_mut().zip(&raw.plugin_env) {
                let env = env
                    .iter()
                    .map(|(name, value)| (name.value.clone(), expander.expand(value, &row, 0)));
                entry.env.push(env.collect());
            }
            if expander.is_over_limit() {
                return (run, state.mentions, plugins, state.skips);
            }
        }
    }
    (run, state.mentions, plugins, state.skips)
}

/// State accumulated over all targets: names for duplicate detection, and the collected mentions and skips.
#[derive(Default)]
struct ResolveState {
    target_directories: TargetDirectories,
    cluster_names: ClusterNameRegistry,
    mentions: ResourceMentions,
    skips: SkipsByTarget,
}

fn matrix_rows(
    target: &RawTarget,
    expander: &mut TemplateExpander<'_, '_>,
) -> Option<Vec<MatrixRow>> {
    match &target.matrix {
        None => Some(vec![MatrixRow::new()]),
        Some(matrix) => matrix.rows(expander.sink),
    }
}

/// Resolves one entry of `targets` for one row of its matrix.
fn resolve_target(
    raw: &RawRun,
    target: &RawTarget,
    suite: &RawSuite,
    row: &MatrixRow,
    state: &mut ResolveState,
    expander: &mut TemplateExpander<'_, '_>,
) -> Option<Target> {
    // More specific labels come later, and override the others.
    let mut labels: BTreeMap<String, String> = BTreeMap::new();
    for (key, value) in &raw.labels {
        labels.insert(key.value.clone(), expander.expand(value, row, 0));
    }
    labels.extend(row.clone());
    for (key, value) in &target.labels {
        labels.insert(key.value.clone(), expander.expand(value, row, 0));
    }
    let raw_suite = suite;
    let mut suite = suite::resolve(suite, row, raw, expander);
    if let Some(mode) = raw.run.mode {
        mode.apply_filters(raw_suite, &mut suite, expander);
    }
    if raw.run.certified
        && let Some(span) = raw.certified_span
    {
        suite::warn_if_unfiltered(&suite, span, expander);
    }
    let name = target.name.as_ref().map(|template| expander.expand(template, row, 0));
    state.mentions.add_suite(name.as_deref().unwrap_or_default(), target.span, raw_suite, &suite);
    let clusters = clusters::resolve(raw, target, row, state, expander);
    let template = target.name.as_ref()?;
    let name = name?;
    let dir_name = match name::target_dir(&name) {
        Ok(dir) => dir,
        Err(reason) => {
            let message = format!("a target cannot be named {}: {reason}", quote(&name));
            expander.error_once(
                Code::BadName,
                template.span,
                message,
                Some(TARGET_NAME_RULE.to_owned()),
            );
            return None;
        }
    };
    state.target_directories.add(template, &name, &dir_name, row, expander);
    let skips = target
        .also_skip
        .iter()
        .map(|skip| [&skip.pattern, &skip.reason].map(|text| expander.expand(text, row, 0)));
    // Drop empty patterns, which Ginkgo treats as no filter.
    state.skips.insert(name.clone(), skips.filter(|[pattern, _]| !pattern.is_empty()).collect());
    Some(Target { name, dir_name, labels, suite, clusters, matrix: row.clone() })
}

/// The directory names that are already in use.
#[derive(Default)]
struct TargetDirectories {
    /// The target's name and position, by directory name in lower case, because some file systems ignore case.
    taken: BTreeMap<String, (String, Span)>,
}

impl TargetDirectories {
    /// Claims a directory for a target, or reports an error if an earlier target already has that directory.
    fn add(
        &mut self,
        template: &Template,
        name: &str,
        dir: &str,
        row: &MatrixRow,
        expander: &mut TemplateExpander<'_, '_>,
    ) {
        let key = dir.to_ascii_lowercase();
        let Some((earlier_name, span)) = self.taken.get(&key) else {
            self.taken.insert(key, (name.to_owned(), template.span));
            return;
        };
        let message = if earlier_name == name {
            format!("two targets are named {}", quote(name))
        } else {
            format!(
                "the targets {} and {} would share the directory {dir:?}",
                quote(earlier_name),
                quote(name)
            )
        };
        let hint = if *span != template.span {
            format!("the other one is on line {}", span.start.line)
        } else {
            let used: Vec<&str> =
                template.referenced_axes().map(|axis| axis.value.as_str()).collect();
            let unused = row.keys().filter(|axis| !used.contains(&axis.as_str()));
            let unused: Vec<String> = unused.map(|axis| format!("${{matrix.{axis}}}")).collect();
            if unused.is_empty() {
                "the values of the axes must differ in letters or digits".to_owned()
            } else {
                format!("both are rows of the matrix; put {} into the name", unused.join(" and "))
            }
        };
        expander.error_once(Code::Duplicate, template.span, message, Some(hint));
    }
}
