//! `multibeam plan`

use std::collections::BTreeMap;

use multibeam_coordinator::plan::{
    is_mostly_guessed, plan_in_run, scene, target_hints, target_spread,
};
use multibeam_forecast::{Course, Environment, Forecast, Scenario};
use multibeam_ginkgo::catalog::Catalog;
use multibeam_history::Durations;
use multibeam_model::TargetId;
use multibeam_model::idle_waits;
use multibeam_model::load::Load;
use multibeam_runner::blocking::block_on;
use multibeam_runner::files::write_file;
use multibeam_runner::history::recall;
use multibeam_runner::look_at_environment;
use multibeam_runner::run_file::disk::Extent;
use multibeam_runner::run_file::origin::Origin;
use multibeam_runner::shards::{Settings, Shard, Sharding};
use multibeam_runner::suites::discovery::{SEED, catalogs};
use multibeam_runner::suites::releases::fetch;

use crate::args::{ColorChoice, PlanArgs};
use crate::default_results::with_run_file;
use crate::error::{CliError, Exit, OrFail as _};
use crate::notices::notices;
use crate::terminal::{columns, print, style};
use crate::view::plan::shards::PlannedShard;
use crate::view::plan::{PlanView, bases, html, json, text};

/// Shows how long a run should take, without starting it.
pub(super) fn run(
    args: &PlanArgs,
    skips_idle_waits: bool,
    color: ColorChoice,
) -> Result<Exit, CliError> {
    let mode = args.mode.map(Into::into);
    let sharding = Sharding { shard: None, durations: args.durations.clone() };
    let wanted = args
        .selection
        .or_file(args.file.as_ref())
        .mode(mode)
        .shard(sharding)
        .skip_idle_waits(skips_idle_waits);
    let loading = async {
        let (mut loaded, shared) = wanted.notices(notices()).describe(Extent::SUITES).await?;
        fetch(&mut loaded, &notices()).await?;
        Ok::<_, CliError>((loaded, shared))
    };
    let (loaded, shared) = block_on(loading).or_fail(Exit::ENVIRONMENT)?.map_err(|error| {
        with_run_file(error, "plan", args.file.is_none() && args.selection.is_empty())
    })?;
    let history =
        recall(&(&args.location).into(), loaded.results_at(&(&args.location).into()), &notices())?;
    let history = shared.add_to(history);
    let run = &loaded.run;
    let notices = notices();
    let suites = catalogs(run, run.seed.unwrap_or(SEED), Origin::RunFile(&loaded), &notices);
    let suites = block_on(suites).or_fail(Exit::ENVIRONMENT)??;
    let mut catalogs: BTreeMap<usize, &Catalog> = BTreeMap::new();
    for (targets, catalog) in &suites {
        catalogs.extend(targets.iter().map(|target| (*target, catalog)));
    }
    let durations_with = |skips_all: bool| -> BTreeMap<usize, Durations> {
        let each = run.targets.iter().map(|target| {
            let skips = skips_all || idle_waits::are_skipped(&target.suite);
            Durations::of(&history, &target.labels).skipping_idle_waits(skips)
        });
        each.enumerate().collect()
    };
    let durations = durations_with(skips_idle_waits);
    let scenario_with = |catalogs: &BTreeMap<usize, &Catalog>,
                         durations: &BTreeMap<usize, Durations>| {
        scene(run, |target| {
            let index = target.0 as usize;
            let (catalog, durations) = (catalogs[&index], &durations[&index]);
            let plan = plan_in_run(run, target, catalog, durations);
            (plan, target_spread(catalog, durations))
        })
    };
    let scenario_of = |catalogs: &BTreeMap<usize, &Catalog>| scenario_with(catalogs, &durations);
    let scenario = scenario_of(&catalogs);
    let measured = block_on(look_at_environment(run, Load::ASSUMED.room, &notices))
        .or_fail(Exit::ENVIRONMENT)?;
    let hints = catalogs.iter().map(|(index, catalog)| {
        (TargetId(*index as u32), target_hints(catalog, &durations[index]))
    });
    let environment = Environment { hints: hints.collect(), ..measured };
    let guessed = catalogs.iter().filter(|(index, own)| is_mostly_guessed(own, &durations[index]));
    let guessed = Vec::from_iter(guessed.map(|(index, _)| TargetId(*index as u32)));
    // The text has no times for guesses, and only the text mentions idle waits.
    let has_times = !args.json && guessed.len() < catalogs.len();
    let forecast = if has_times || args.json || args.html.is_some() {
        environment.forecast(&scenario)
    } else {
        scenario.check().map(|()| Forecast { course: Course::default(), targets: Vec::new() })
    };
    let forecast = forecast.or_fail(Exit::INPUT)?;
    let shortened = has_times
        .then(|| environment.planned_course(&scenario_with(&catalogs, &durations_with(true))));
    let without_idle_waits = shortened.transpose().or_fail(Exit::INPUT)?.unwrap_or_default().ends;
    let shards =
        args.shards.map(|count| each_shard(count, &shared, &catalogs, &environment, scenario_of));
    let shards = shards.transpose()?.unwrap_or_default();
    let planned = PlanView {
        guessed,
        environment: &environment,
        run,
        scenario: &scenario,
        forecast: &forecast,
        catalogs: &catalogs,
        bases: bases(&catalogs, &durations),
        without_idle_waits,
        shards: &shards,
        process_memory: args.process_memory << 20,
    };
    if let Some(path) = &args.html {
        write_file(path, html::page(&planned).as_bytes())?;
    }
    print(|out| {
        if args.json {
            json::write(out, &planned)
        } else {
            text::write(out, &planned, style(color), columns())
        }
    })?;
    Ok(Exit::SUCCESS)
}

/// The forecast for each of `count` jobs. Catalogs are given by the targets' indices.
fn each_shard(
    count: u32,
    shared: &Settings,
    catalogs: &BTreeMap<usize, &Catalog>,
    environment: &Environment,
    scenario_of: impl Fn(&BTreeMap<usize, &Catalog>) -> Scenario,
) -> Result<Vec<PlannedShard>, CliError> {
    let divisions = Vec::from_iter(catalogs.values().map(|whole| shared.divide(whole, count)));
    let planned = Shard::all(count).map(|shard| {
        let parts = catalogs
            .values()
            .zip(&divisions)
            .map(|(whole, division)| division.catalog(whole, shard));
        let parts = Vec::from_iter(parts);
        let scenario = scenario_of(&catalogs.keys().copied().zip(&parts).collect());
        let expected = environment.planned_course(&scenario).or_fail(Exit::INPUT)?.end();
        let specs = parts.iter().map(Catalog::selected_specs).sum();
        Ok(PlannedShard::new(shard, specs, &scenario, expected))
    });
    planned.collect()
}
