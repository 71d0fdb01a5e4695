//! `multibeam plan`: estimates a run's duration by simulating it.
//!
//! A catalog lists the specs of a target's suite, and a scenario is the input of the simulation. Idle waits are pauses
//! in Kubernetes' serial specs, which `--skip-idle-waits` avoids.

use std::collections::BTreeMap;

use multibeam_coordinator::plan::{
    forecast_scenario, has_mostly_guessed_durations, plan_with_built_in_limits,
    relative_duration_spreads, target_hints,
};
use multibeam_durations::DurationEstimator;
use multibeam_forecast::{Environment, Forecast, Scenario, SimulatedRun};
use multibeam_ginkgo::catalog::Catalog;
use multibeam_model::TargetId;
use multibeam_model::load::Load;
use multibeam_runner::estimate_auto_concurrency;
use multibeam_runner::run_file::disk::PathChecks;
use multibeam_runner::run_file::origin::RunOrigin;
use multibeam_runner::shards::{Shard, ShardSettings, Sharding};
use multibeam_runner::suites::discovery::{FIXED_SEED, discover_catalogs, warn_of_filters};
use multibeam_runner::suites::releases::fetch_release_suites;
use multibeam_runs::history::load_history_blocking;
use multibeam_support::blocking::block_on;
use multibeam_support::files::write_file;

use crate::args::{ColorChoice, PlanArgs};
use crate::default_results::with_run_file_hint;
use crate::error::{CliError, Exit, OrExitStatus as _};
use crate::notices::stderr_notices;
use crate::terminal::{print, stdout_style, terminal_width};
use crate::view::plan::shards::PlannedShard;
use crate::view::plan::{PlanView, count_duration_sources, html, json, text};

/// Shows how long a run should take, without starting it. Discovers each target's specs, estimates their durations from
/// earlier runs, and simulates the run. For `--processes auto`, it also estimates how many processes can run at once.
pub(super) fn run(args: &PlanArgs, color: ColorChoice) -> Result<Exit, CliError> {
    let sharding = Sharding { shard: None, durations: args.durations.clone() };
    let builder = args
        .selection
        .build_run(args.file.as_ref())
        .shard(sharding)
        .skip_idle_waits(args.skip_idle_waits);
    let loading = async {
        let (mut run_file, shard_settings) =
            builder.notices(stderr_notices()).preview(PathChecks::SUITES).await?;
        fetch_release_suites(&mut run_file, &stderr_notices()).await?;
        Ok::<_, CliError>((run_file, shard_settings))
    };
    let (run_file, shard_settings) =
        block_on(loading).or_exit_status(Exit::ENVIRONMENT)?.map_err(|error| {
            with_run_file_hint(error, "plan", args.file.is_none() && args.selection.is_empty())
        })?;
    let history = load_history_blocking(
        &(&args.location).into(),
        run_file.results_dir_for(&(&args.location).into()),
        &stderr_notices(),
    )?;
    let history = shard_settings.add_durations_to(history);
    let run = &run_file.run;
    let notices = stderr_notices();
    let suites = discover_catalogs(
        run,
        run.seed.unwrap_or(FIXED_SEED),
        RunOrigin::RunFile(&run_file),
        &notices,
    );
    let suites = block_on(suites).or_exit_status(Exit::ENVIRONMENT)??;
    warn_of_filters(run, &suites, RunOrigin::RunFile(&run_file), &notices);
    let mut catalogs: BTreeMap<usize, &Catalog> = BTreeMap::new();
    for (targets, catalog) in &suites {
        catalogs.extend(targets.iter().map(|target| (*target, catalog)));
    }
    let build_estimators = |skip_waits_everywhere: bool| -> BTreeMap<usize, DurationEstimator> {
        let per_target = run.targets.iter().map(|target| {
            let skips_waits = skip_waits_everywhere || target.suite.worker.skips_idle_waits;
            DurationEstimator::of(&history, &target.labels).skipping_idle_waits(skips_waits)
        });
        per_target.enumerate().collect()
    };
    let durations = build_estimators(false);
    let build_scenario = |catalogs: &BTreeMap<usize, &Catalog>,
                          durations: &BTreeMap<usize, DurationEstimator>| {
        forecast_scenario(run, |target| {
            let index = target.0 as usize;
            let catalog = catalogs[&index];
            let durations = &durations[&index];
            let plan = plan_with_built_in_limits(run, target, catalog, durations);
            (plan, relative_duration_spreads(catalog, durations))
        })
    };
    let scenario_for_catalogs =
        |catalogs: &BTreeMap<usize, &Catalog>| build_scenario(catalogs, &durations);
    let scenario = scenario_for_catalogs(&catalogs);
    let measured_environment =
        block_on(estimate_auto_concurrency(run, Load::ASSUMED.room, &notices))
            .or_exit_status(Exit::ENVIRONMENT)?;
    let with_hints = |durations: &BTreeMap<usize, DurationEstimator>| {
        let hints = catalogs.iter().map(|(index, catalog)| {
            (TargetId(*index as u32), target_hints(catalog, &durations[index]))
        });
        Environment { hints: hints.collect(), ..measured_environment.clone() }
    };
    let environment = with_hints(&durations);
    let guessed_targets = catalogs.iter().filter(|(index, target_catalog)| {
        has_mostly_guessed_durations(target_catalog, &durations[index])
    });
    let guessed_targets: Vec<_> =
        guessed_targets.map(|(index, _)| TargetId(*index as u32)).collect();
    // Simulate only if the result will be shown: text output omits the estimate of a target whose spec durations are
    // mostly guesses. A second simulation, without idle waits, is needed only for text output.
    let prints_estimates = !args.json && guessed_targets.len() < catalogs.len();
    let forecast = if prints_estimates || args.json || args.html.is_some() {
        environment.forecast(&scenario)
    } else {
        scenario.check().map(|()| Forecast { course: SimulatedRun::default(), targets: Vec::new() })
    };
    let forecast = forecast.or_exit_status(Exit::INPUT)?;
    let run_without_idle_waits =
        prints_estimates.then(|| build_estimators(true)).map(|durations| {
            with_hints(&durations).expected_run(&build_scenario(&catalogs, &durations))
        });
    let ends_without_idle_waits =
        run_without_idle_waits.transpose().or_exit_status(Exit::INPUT)?.unwrap_or_default().ends;
    let shards = args.shards.map(|count| {
        plan_shards(count, &shard_settings, &catalogs, &environment, scenario_for_catalogs)
    });
    let shards = shards.transpose()?.unwrap_or_default();
    let plan_view = PlanView {
        guessed_targets,
        environment: &environment,
        run,
        scenario: &scenario,
        forecast: &forecast,
        catalogs: &catalogs,
        duration_sources: count_duration_sources(&catalogs, &durations),
        ends_without_idle_waits,
        shards: &shards,
        process_memory: args.process_memory << 20,
    };
    if let Some(path) = &args.html {
        write_file(path, html::render_report(&plan_view).as_bytes())?;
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
    shard_settings: &ShardSettings,
    catalogs: &BTreeMap<usize, &Catalog>,
    environment: &Environment,
    scenario_for_catalogs: impl Fn(&BTreeMap<usize, &Catalog>) -> Scenario,
) -> Result<Vec<PlannedShard>, CliError> {
    let divisions: Vec<_> =
        catalogs.values().map(|catalog| shard_settings.divide(catalog, count)).collect();
    let planned = Shard::all(count).map(|shard| {
        let shard_catalogs = catalogs
            .values()
            .zip(&divisions)
            .map(|(catalog, division)| division.catalog_for_shard(catalog, shard));
        let shard_catalogs: Vec<Catalog> = shard_catalogs.collect();
        let scenario =
            scenario_for_catalogs(&catalogs.keys().copied().zip(&shard_catalogs).collect());
        let expected_end = environment.expected_run(&scenario).or_exit_status(Exit::INPUT)?.end();
        let spec_count = shard_catalogs.iter().map(Catalog::selected_spec_count).sum();
        Ok(PlannedShard::new(shard, spec_count, &scenario, expected_end))
    });
    planned.collect()
}
