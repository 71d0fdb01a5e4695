//! `multibeam plan`

use std::collections::BTreeMap;

use multibeam_coordinator::plan::{scene, target_hints, target_plan, target_spread};
use multibeam_forecast::Conditions;
use multibeam_ginkgo::catalog::Catalog;
use multibeam_history::Durations;
use multibeam_model::TargetId;
use multibeam_model::load::Load;
use multibeam_runner::blocking::block_on;
use multibeam_runner::files::write_file;
use multibeam_runner::history::recall;
use multibeam_runner::look_at_auto;
use multibeam_runner::run_file::disk::Extent;
use multibeam_runner::run_file::origin::Origin;
use multibeam_runner::suites::discovery::{SEED, catalogs};
use multibeam_runner::suites::releases::fetch;
use multibeam_runner::suites::selection;

use crate::args::{ColorChoice, PlanArgs};
use crate::error::{CliError, Exit, OrFail as _};
use crate::notices::notices;
use crate::terminal::{columns, print, style};
use crate::view::plan::{PlanView, bases, html, json, text};

/// Shows how long a run should take, without starting it.
pub(super) fn run(args: &PlanArgs, color: ColorChoice) -> Result<Exit, CliError> {
    let mode = args.mode.map(Into::into);
    let loading = async {
        let file = args.file.as_deref();
        let mut loaded =
            selection::load(file, &(&args.selection).into(), mode, Extent::SUITES, &notices())
                .await?;
        fetch(&mut loaded, &notices()).await?;
        Ok::<_, CliError>(loaded)
    };
    let loaded = block_on(loading).or_fail(Exit::ENVIRONMENT)??;
    let history =
        recall(&(&args.location).into(), loaded.results_at(&(&args.location).into()), &notices())?;
    let run = &loaded.run;
    let notices = notices();
    let suites = catalogs(run, run.seed.unwrap_or(SEED), Origin::RunFile(&loaded), &notices);
    let suites = block_on(suites).or_fail(Exit::ENVIRONMENT)??;
    let mut catalogs: BTreeMap<usize, &Catalog> = BTreeMap::new();
    for (targets, catalog) in &suites {
        catalogs.extend(targets.iter().map(|target| (*target, catalog)));
    }
    let durations: BTreeMap<usize, Durations> = catalogs
        .keys()
        .map(|target| (*target, Durations::of(&history, &run.targets[*target].labels)))
        .collect();
    let scene = scene(run, |target| {
        let index = target.0 as usize;
        let (catalog, durations) = (catalogs[&index], &durations[&index]);
        let plan = target_plan(target, catalog, durations, &run.limits);
        (plan, target_spread(catalog, durations))
    });
    let loads =
        block_on(look_at_auto(run, Load::ASSUMED.room, &notices)).or_fail(Exit::ENVIRONMENT)?;
    let hints = catalogs.iter().map(|(index, catalog)| {
        (TargetId(*index as u32), target_hints(catalog, &durations[index]))
    });
    let forecast =
        Conditions { loads, hints: hints.collect() }.forecast(&scene).or_fail(Exit::INPUT)?;
    let planned = PlanView {
        run,
        scene: &scene,
        forecast: &forecast,
        catalogs: &catalogs,
        bases: bases(&catalogs, &durations),
        process_memory: args.process_memory << 20,
    };
    if let Some(path) = &args.html {
        write_file(path, html::page(&planned).as_bytes())?;
    }
    print(|out| match args.json {
        true => json::write(out, &planned),
        false => text::write(out, &planned, style(color), columns()),
    })?;
    Ok(Exit::SUCCESS)
}
