//! `multibeam list`

use multibeam_model::run::RunSpec;
use multibeam_runner::blocking::block_on;
use multibeam_runner::run_file::cell::no_such_target;
use multibeam_runner::run_file::disk::Extent;
use multibeam_runner::run_file::origin::Origin;
use multibeam_runner::suites::discovery::{SEED, discover_all, distinct};
use multibeam_runner::suites::releases::fetch;

use crate::args::{ColorChoice, ListArgs};
use crate::default_results::with_run_file;
use crate::error::{CliError, Exit, OrFail as _};
use crate::notices::notices;
use crate::terminal::{print, style};
use crate::view::catalog::{Listed, json, text};

/// Lists the specs that a run file selects.
pub(super) fn run(args: &ListArgs, color: ColorChoice) -> Result<Exit, CliError> {
    // The suites of other targets may be missing on this host.
    let extent = if args.target.is_some() { Extent::NOTHING } else { Extent::SUITES };
    let mode = args.mode.map(Into::into);
    let wanted = args
        .selection
        .or_file(args.file.as_ref())
        .mode(mode)
        .seed(args.seed)
        .shard((&args.shards).into());
    let loading = async {
        let (mut loaded, shards) = wanted.notices(notices()).describe_specs(extent).await?;
        let targets = chosen(&loaded.run, args.target.as_deref())?;
        loaded.releases.retain(|one| targets.contains(&one.target));
        fetch(&mut loaded, &notices()).await?;
        Ok::<_, CliError>((loaded, shards, targets))
    };
    let (loaded, shards, targets) =
        block_on(loading).or_fail(Exit::ENVIRONMENT)?.map_err(|error| {
            with_run_file(error, "list", args.file.is_none() && args.selection.is_empty())
        })?;
    let run = &loaded.run;
    let seed = args.seed.or(run.seed).unwrap_or(SEED);
    let suites = distinct(run, &targets);
    let notices = notices();
    let found = discover_all(run, &suites, seed, Origin::RunFile(&loaded), &notices);
    let found = block_on(found).or_fail(Exit::ENVIRONMENT)??;
    let suites = suites.into_iter().zip(found);
    let suites = suites.map(|((suite, targets), found)| Listed {
        suite,
        targets: targets.into_iter().map(|index| &run.targets[index]).collect(),
        catalog: shards.narrow(found.catalog),
    });
    let suites: Vec<Listed<'_>> = suites.collect();
    print(|out| {
        if args.json {
            json::write(out, run, &suites, seed, args.counts)
        } else {
            text::write(out, &suites, args.counts, style(color))
        }
    })?;
    Ok(Exit::SUCCESS)
}

/// Prints the targets of a run file for the matrix of a CI system.
pub(super) fn matrix(args: &ListArgs) -> Result<Exit, CliError> {
    let wanted = args.selection.or_file(args.file.as_ref()).mode(args.mode.map(Into::into));
    let (loaded, _) = block_on(wanted.notices(notices()).describe(Extent::NOTHING))
        .or_fail(Exit::ENVIRONMENT)??;
    print(|out| json::write_matrix(out, &loaded))?;
    Ok(Exit::SUCCESS)
}

/// Indices of the targets to list.
fn chosen(run: &RunSpec, only: Option<&str>) -> Result<Vec<usize>, CliError> {
    let all = 0..run.targets.len();
    let Some(only) = only else {
        return Ok(all.collect());
    };
    let found: Vec<usize> = all.filter(|index| run.targets[*index].name == only).collect();
    if found.is_empty() {
        return Err(no_such_target(only, run.targets.iter().map(|target| &target.name)).into());
    }
    Ok(found)
}
