//! Remembers the specs of Kubernetes' suite, because listing its thousands of specs takes ten seconds and more.
//!
//! A remembered list is used only if a short start of the suite has as many specs, selects as many, and has the same
//! filters. The run then shows whether each selected spec really runs. If so, no other spec can have been selected.
//!
//! A run without a seed gets a random one. So the order is computed from an earlier discovery, once another one has shown
//! that this is possible: a suite may look at the seed while it builds its specs.

use std::future::ready;
use std::path::{Path, PathBuf};

use bytes::Bytes;
use multibeam_ginkgo::catalog::{Catalog, Filters};
use multibeam_ginkgo::probe::Probe;
use multibeam_ginkgo::reorder::reorder;

use super::cache::{Cache, Key};
use super::conversation::talk;
use super::steps::Steps;
use super::{Binary, DiscoverError, DiscoverOptions, compute};
use crate::suite::process::GuardProgram;

/// Up to this many specs, listing them takes hardly longer than the short start.
const MAX_ALWAYS_LISTED: usize = 1000;

/// The catalog, the path of the dry run's report, and whether both were remembered.
pub(super) type Listed = (Catalog, PathBuf, bool);

/// An earlier discovery.
type Known = (Catalog, PathBuf);

/// Whether later discoveries may use this catalog.
pub(crate) fn is_worth_remembering(catalog: &Catalog) -> bool {
    !catalog.required_tests.is_empty() && catalog.specs.len() > MAX_ALWAYS_LISTED
}

/// Makes the next discovery list the specs again, after a run has shown that the list with this report is wrong.
pub(crate) fn forget(dry_run: &Path) {
    if let Err(error) = Cache::forget(dry_run) {
        tracing::warn!(path = %dry_run.display(), %error, "cannot remove a wrong list of specs");
    }
}

/// Discovers a suite. `same_seed` is what the cache has for these very options.
pub(super) async fn discover(
    guard: &GuardProgram,
    options: &DiscoverOptions,
    binary: &Binary,
    cache: &Cache,
    same_seed: Option<Known>,
) -> Result<Listed, DiscoverError> {
    let seeds = cache.seeds(&Key::of_any_seed(binary, options));
    let computable = seeds.as_ref().and_then(|seeds| seeds.computable);
    let (catalog, dry_run) = match same_seed.filter(|(catalog, _)| is_worth_remembering(catalog)) {
        Some(known) => known,
        None => {
            let other_seed = seeds.filter(|_| computable != Some(false));
            let computed =
                computed(other_seed.and_then(|seeds| cache.load(&seeds.found())), options);
            if computable != Some(true) {
                return start(guard, options, binary, cache, computable, computed).await;
            }
            let Some((catalog, report)) = computed.await else {
                return start(guard, options, binary, cache, computable, ready(None)).await;
            };
            let dry_run = cache.store(&Key::new(binary, options), &catalog, &report)?;
            (catalog, dry_run)
        }
    };
    let scratch = cache.scratch()?;
    if Steps::new(guard, options, binary, scratch.path()).await.confirms(&catalog).await {
        return Ok((catalog, dry_run, true));
    }
    start(guard, options, binary, cache, None, ready(None)).await
}

impl Steps<'_> {
    /// Whether what the suite now says at its beginning fits a catalog.
    async fn confirms(&self, catalog: &Catalog) -> bool {
        let args = |host: &str| self.options.options.quiet_probe(host, self.options.seed);
        let talk = talk(self, "glance.log", Probe::glance(), args).await;
        talk.ok().and_then(|talk| talk.outcome.ok()).is_some_and(|outcome| {
            let (suite, config) = (&outcome.suite.header, &outcome.suite.header.suite_config);
            suite.pre_run_stats == catalog.pre_run_stats
                && suite.suite_has_programmatic_focus == catalog.programmatic_focus
                && Filters::from(config) == catalog.filters
                && config.randomize_all_specs == catalog.randomize_all
                && config.random_seed == catalog.own_seed.unwrap_or(catalog.seed)
        })
    }
}

/// Prepares discoveries with other seeds after the first one, which `options` describe: it starts the suite once
/// more, if that may show that their order can be computed.
pub(super) async fn look_ahead(
    guard: &GuardProgram,
    options: &DiscoverOptions,
    binary: &Binary,
    cache: &Cache,
) -> Result<(), DiscoverError> {
    let seeds = cache.seeds(&Key::of_any_seed(binary, options));
    // Nodes that run in a discovery could disturb the run that goes on meanwhile.
    let Some(seeds) = seeds.filter(|seeds| seeds.computable.is_none() && seeds.quiet) else {
        return Ok(());
    };
    let Some(known) = cache.load(&seeds.found()) else { return Ok(()) };
    // `list` and `plan` use the first one.
    let seed = if known.0.seed == 1 { 2 } else { 1 };
    let options = DiscoverOptions { seed, ..options.clone() };
    let computed = computed(Some(known), &options).await;
    if computed.is_some() {
        start(guard, &options, binary, cache, None, ready(computed)).await?;
    }
    Ok(())
}

/// Starts the suite, and compares what it shows with what was computed. `computable` is what was known before.
async fn start(
    guard: &GuardProgram,
    options: &DiscoverOptions,
    binary: &Binary,
    cache: &Cache,
    computable: Option<bool>,
    computed: impl Future<Output = Option<(Catalog, Bytes)>>,
) -> Result<Listed, DiscoverError> {
    let (computed, shown) = tokio::join!(computed, compute(guard, options, binary, cache));
    let (catalog, report, quiet) = shown?;
    let key = Key::new(binary, options);
    let dry_run = cache.store(&key, &catalog, &report)?;
    let equal = computed.map(|(computed, _)| computed == catalog);
    if equal == Some(false) {
        tracing::info!(
            suite = %binary.path.display(),
            "its specs or their order depend on the seed in a way of its own, so it is started for every new seed"
        );
    }
    if is_worth_remembering(&catalog) {
        cache.keep_seeds(&Key::of_any_seed(binary, options), &key, equal.or(computable), quiet);
    }
    Ok((catalog, dry_run, false))
}

/// What a discovery should find, according to one with another seed.
async fn computed(known: Option<Known>, options: &DiscoverOptions) -> Option<(Catalog, Bytes)> {
    let (catalog, report) = known.filter(|(catalog, _)| is_worth_remembering(catalog))?;
    let (options, seed) = (options.options.clone(), options.seed);
    let work = move || {
        let report = std::fs::read(report).ok()?.into();
        reorder(&catalog, &report, &options, seed)
    };
    tokio::task::spawn_blocking(work).await.ok().flatten()
}
