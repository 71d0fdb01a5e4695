//! `multibeam list`: lists the specs or targets of a run without running them.

use multibeam_model::run::RunSpec;
use multibeam_runner::run_file::disk::PathChecks;
use multibeam_runner::run_file::origin::RunOrigin;
use multibeam_runner::run_file::single_target::no_such_target_error;
use multibeam_runner::suites::discovery::{
    FIXED_SEED, discover_all, group_targets_by_suite, warn_of_filters,
};
use multibeam_runner::suites::releases::fetch_release_suites;
use multibeam_support::blocking::block_on;

use crate::args::{ColorChoice, ListArgs};
use crate::default_results::with_run_file_hint;
use crate::error::{CliError, Exit, OrExitStatus as _};
use crate::notices::stderr_notices;
use crate::terminal::{print, stdout_style};
use crate::view::catalog::{ListedSuite, json, text};

/// Lists the specs that a run file selects.
pub(super) fn run(args: &ListArgs, color: ColorChoice) -> Result<Exit, CliError> {
    // Without a run file, `--target` picks one of the targets that the flags give.
    let mut selection = args.selection.clone();
    let requested_target = if args.file.is_none() { selection.target.take() } else { None };
    let builder = selection.build_run(args.file.as_ref()).shard((&args.shards).into());
    let loading = async {
        let (mut run_file, shards) =
            builder.notices(stderr_notices()).preview_specs(PathChecks::SUITES).await?;
        let targets = select_targets(&run_file.run, requested_target.as_deref())?;
        run_file.releases.retain(|release| targets.contains(&release.target));
        fetch_release_suites(&mut run_file, &stderr_notices()).await?;
        Ok::<_, CliError>((run_file, shards, targets))
    };
    let (run_file, shards, targets) =
        block_on(loading).or_exit_status(Exit::ENVIRONMENT)?.map_err(|error| {
            with_run_file_hint(error, "list", args.file.is_none() && args.selection.is_empty())
        })?;
    let run = &run_file.run;
    let seed = run.seed.unwrap_or(FIXED_SEED);
    let suites = group_targets_by_suite(run, &targets);
    let notices = stderr_notices();
    let discovered = discover_all(run, &suites, seed, RunOrigin::RunFile(&run_file), &notices);
    let discovered = block_on(discovered).or_exit_status(Exit::ENVIRONMENT)??;
    let catalogs = suites.into_iter().zip(discovered);
    let catalogs: Vec<_> =
        catalogs.map(|((_, targets), discovery)| (targets, discovery.catalog)).collect();
    warn_of_filters(run, &catalogs, RunOrigin::RunFile(&run_file), &notices);
    let suites = catalogs.into_iter().map(|(targets, catalog)| ListedSuite {
        suite: &run.targets[targets[0]].suite,
        targets: targets.into_iter().map(|index| &run.targets[index]).collect(),
        catalog: shards.restrict_to_shard(catalog),
    });
    let suites: Vec<ListedSuite<'_>> = suites.collect();
    print(|out| {
        if args.json {
            json::write(out, run, &suites, seed, args.counts)
        } else {
            text::write(out, &suites, args.counts, stdout_style(color))
        }
    })?;
    Ok(Exit::SUCCESS)
}

/// Prints the targets of a run file for the matrix of a CI system.
pub(super) fn print_matrix(args: &ListArgs) -> Result<Exit, CliError> {
    let builder = args.selection.build_run(args.file.as_ref());
    let (run_file, _) = block_on(builder.notices(stderr_notices()).preview(PathChecks::NOTHING))
        .or_exit_status(Exit::ENVIRONMENT)??;
    print(|out| json::write_matrix(out, &run_file))?;
    Ok(Exit::SUCCESS)
}

/// Indices of the targets to list.
fn select_targets(run: &RunSpec, requested_name: Option<&str>) -> Result<Vec<usize>, CliError> {
    let all_indices = 0..run.targets.len();
    let Some(requested_name) = requested_name else {
        return Ok(all_indices.collect());
    };
    let matching: Vec<usize> =
        all_indices.filter(|index| run.targets[*index].name == requested_name).collect();
    if matching.is_empty() {
        return Err(no_such_target_error(
            requested_name,
            run.targets.iter().map(|target| &target.name),
        )
        .into());
    }
    Ok(matching)
}
