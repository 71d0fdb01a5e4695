//! `multibeam plan`

use std::collections::BTreeMap;

use multibeam_coordinator::plan::{scene, target_plan, target_spread};
use multibeam_forecast::forecast;
use multibeam_ginkgo::catalog::Catalog;
use multibeam_history::Durations;

use crate::args::{ColorChoice, PlanArgs};
use crate::error::{CliError, Exit, OrFail as _};
use crate::files::write_file;
use crate::history::recall;
use crate::run_file::disk::Extent;
use crate::run_file::origin::Origin;
use crate::runtime::block_on;
use crate::suites::discovery::{SEED, catalogs};
use crate::suites::flags::load_either;
use crate::suites::releases::fetch;
use crate::terminal::{columns, print, style};
use crate::view::plan::{PlanView, bases, html, json, text};

/// Shows how long a run should take, without starting it.
pub(super) fn run(args: &PlanArgs, color: ColorChoice) -> Result<Exit, CliError> {
    let mode = args.mode.map(Into::into);
    let loading = async {
        let file = args.file.as_deref();
        let mut loaded = load_either(file, &args.selection, mode, Extent::SUITES, color).await?;
        fetch(&mut loaded).await?;
        Ok::<_, CliError>(loaded)
    };
    let loaded = block_on(loading).or_fail(Exit::ENVIRONMENT)??;
    let history = recall(&args.location, loaded.results_at(&args.location))?;
    let run = &loaded.run;
    let suites = catalogs(run, run.seed.unwrap_or(SEED), Origin::RunFile(&loaded, color));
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
    let forecast = forecast(&scene).or_fail(Exit::INPUT)?;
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
