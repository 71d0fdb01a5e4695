//! `multibeam plan`: estimates a run's duration by simulating it.
//!
//! A catalog lists the specs of a target's suite, and a scenario is the input of the simulation. Idle waits are pauses
//! in Kubernetes' serial specs, which `--skip-idle-waits` avoids.

use std::collections::BTreeMap;

use multibeam_coordinator::plan::{
    forecast_scenario, is_mostly_guessed, plan_in_run, target_hints, target_spread,
};
use multibeam_forecast::{Environment, Forecast, Scenario, SimulatedRun};
use multibeam_ginkgo::catalog::Catalog;
use multibeam_history::Durations;
use multibeam_model::TargetId;
use multibeam_model::idle_waits;
use multibeam_model::load::Load;
use multibeam_runner::blocking::block_on;
use multibeam_runner::files::write_file;
use multibeam_runner::history::load_history_blocking;
use multibeam_runner::inspect_environment;
use multibeam_runner::run_file::disk::PathChecks;
use multibeam_runner::run_file::origin::Origin;
use multibeam_runner::shards::{Settings, Shard, Sharding};
use multibeam_runner::suites::discovery::{SEED, discover_catalogs};
use multibeam_runner::suites::releases::fetch;

use crate::args::{ColorChoice, PlanArgs};
use crate::default_results::with_run_file_hint;
use crate::error::{CliError, Exit, OrFail as _};
use crate::notices::stderr_notices;
use crate::terminal::{print, stdout_style, terminal_width};
use crate::view::plan::shards::PlannedShard;
use crate::view::plan::{PlanView, count_duration_sources, html, json, text};

/// Shows how long a run should take, without starting it.
pub(super) fn run(
    args: &PlanArgs,
    skips_idle_waits: bool,
    color: ColorChoice,
) -> Result<Exit, CliError> {
    let mode = args.mode.map(Into::into);
    let sharding = Sharding { shard: None, durations: args.durations.clone() };
    let builder = args
        .selection
        .build_run(args.file.as_ref())
        .mode(mode)
        .shard(sharding)
        .skip_idle_waits(skips_idle_waits);
    let loading = async {
        let (mut run_file, shard_settings) =
            builder.notices(stderr_notices()).preview(PathChecks::SUITES).await?;
        fetch(&mut run_file, &stderr_notices()).await?;
        Ok::<_, CliError>((run_file, shard_settings))
    };
    let (run_file, shard_settings) =
        block_on(loading).or_fail(Exit::ENVIRONMENT)?.map_err(|error| {
            with_run_file_hint(error, "plan", args.file.is_none() && args.selection.is_empty())
        })?;
    let history = load_history_blocking(
        &(&args.location).into(),
        run_file.results_at(&(&args.location).into()),
        &stderr_notices(),
    )?;
    let history = shard_settings.add_to(history);
    let run = &run_file.run;
    let notices = stderr_notices();
    let suites =
        discover_catalogs(run, run.seed.unwrap_or(SEED), Origin::RunFile(&run_file), &notices);
    let suites = block_on(suites).or_fail(Exit::ENVIRONMENT)??;
    let mut catalogs: BTreeMap<usize, &Catalog> = BTreeMap::new();
    for (targets, catalog) in &suites {
        catalogs.extend(targets.iter().map(|target| (*target, catalog)));
    }
    let durations_with = |skip_waits_everywhere: bool| -> BTreeMap<usize, Durations> {
        let per_target = run.targets.iter().map(|target| {
            let skips = skip_waits_everywhere || idle_waits::are_skipped(&target.suite);
            Durations::of(&history, &target.labels).skipping_idle_waits(skips)
        });
        per_target.enumerate().collect()
    };
    let durations = durations_with(skips_idle_waits);
    let scenario_with = |catalogs: &BTreeMap<usize, &Catalog>,
                         durations: &BTreeMap<usize, Durations>| {
        forecast_scenario(run, |target| {
            let index = target.0 as usize;
            let (catalog, durations) = (catalogs[&index], &durations[&index]);
            let plan = plan_in_run(run, target, catalog, durations);
            (plan, target_spread(catalog, durations))
        })
    };
    let scenario_of = |catalogs: &BTreeMap<usize, &Catalog>| scenario_with(catalogs, &durations);
    let scenario = scenario_of(&catalogs);
    let measured_environment = block_on(inspect_environment(run, Load::ASSUMED.room, &notices))
        .or_fail(Exit::ENVIRONMENT)?;
    let hints = catalogs.iter().map(|(index, catalog)| {
        (TargetId(*index as u32), target_hints(catalog, &durations[index]))
    });
    let environment = Environment { hints: hints.collect(), ..measured_environment };
    let guessed_targets = catalogs
        .iter()
        .filter(|(index, target_catalog)| is_mostly_guessed(target_catalog, &durations[index]));
    let guessed_targets = Vec::from_iter(guessed_targets.map(|(index, _)| TargetId(*index as u32)));
    // Text output has no estimate for a target whose spec durations are mostly guesses. The estimate without idle waits
    // appears only in text output.
    let prints_estimates = !args.json && guessed_targets.len() < catalogs.len();
    let forecast = if prints_estimates || args.json || args.html.is_some() {
        environment.forecast(&scenario)
    } else {
        scenario.check().map(|()| Forecast { course: SimulatedRun::default(), targets: Vec::new() })
    };
    let forecast = forecast.or_fail(Exit::INPUT)?;
    let run_without_idle_waits = prints_estimates
        .then(|| environment.expected_run(&scenario_with(&catalogs, &durations_with(true))));
    let without_idle_waits =
        run_without_idle_waits.transpose().or_fail(Exit::INPUT)?.unwrap_or_default().ends;
    let shards = args
        .shards
        .map(|count| plan_shards(count, &shard_settings, &catalogs, &environment, scenario_of));
    let shards = shards.transpose()?.unwrap_or_default();
    let plan_view = PlanView {
        guessed_targets,
        environment: &environment,
        run,
        scenario: &scenario,
        forecast: &forecast,
        catalogs: &catalogs,
        duration_sources: count_duration_sources(&catalogs, &durations),
        without_idle_waits,
        shards: &shards,
        process_memory: args.process_memory << 20,
    };
    if let Some(path) = &args.html {
        write_file(path, html::page(&plan_view).as_bytes())?;
    }
    print(|out| {
        if args.json {
            json::write(out, &plan_view)
        } else {
            text::write(out, &plan_view, stdout_style(color), terminal_width())
        }
    })?;
    Ok(Exit::SUCCESS)
}

/// The forecast for each of `count` shards. `catalogs` is keyed by target index.
fn plan_shards(
    count: u32,
    shard_settings: &Settings,
    catalogs: &BTreeMap<usize, &Catalog>,
    environment: &Environment,
    scenario_of: impl Fn(&BTreeMap<usize, &Catalog>) -> Scenario,
) -> Result<Vec<PlannedShard>, CliError> {
    let divisions =
        Vec::from_iter(catalogs.values().map(|catalog| shard_settings.divide(catalog, count)));
    let planned = Shard::all(count).map(|shard| {
        let shard_catalogs = catalogs
            .values()
            .zip(&divisions)
            .map(|(catalog, division)| division.catalog(catalog, shard));
        let shard_catalogs = Vec::from_iter(shard_catalogs);
        let scenario = scenario_of(&catalogs.keys().copied().zip(&shard_catalogs).collect());
        let expected = environment.expected_run(&scenario).or_fail(Exit::INPUT)?.end();
        let specs = shard_catalogs.iter().map(Catalog::selected_specs).sum();
        Ok(PlannedShard::new(shard, specs, &scenario, expected))
    });
    planned.collect()
}
