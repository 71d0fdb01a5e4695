//! A differential test: generated suites give the same results under Multibeam and the real `ginkgo`.
//!
//! A case is a few steps with one cache. In each step both programs run the same suite with the same options, and
//! between the steps the suite or the options change. A case that fails prints a shell script that repeats it.

mod artifacts;
mod environment;
mod generate;
mod judge;
mod options;
mod session;
mod suite;

use fastrand::Rng;
use multibeam_e2e::{search, suites};

use self::generate::{Generator, Names};
use self::judge::Step;
use self::options::{LaunchMode, Options};
use self::session::Session;
use self::suite::Suite;

const CASES: u64 = 10;

/// Multibeam caches the specs of Kubernetes' suite if it has more than this many.
const PADDING: u32 = 1000;

#[test]
fn generated_suites_give_what_ginkgo_gives() {
    search("ginkgo", CASES, |rng| check_case(rng, false));
}

/// Direct runs take less time, so they get more cases.
#[test]
fn generated_suites_give_what_ginkgo_gives_without_the_engine() {
    search("ginkgo, direct", 3 * CASES, |rng| check_case(rng, true));
}

fn check_case(rng: &mut Rng, is_direct: bool) {
    let is_like_kubernetes = one_in(rng, 8) && !is_direct;
    let version = pick(rng, &[suites::KUBERNETES, suites::NEWEST]);
    let mut session = Session::new(version, is_like_kubernetes);
    let mut generator = Generator::new(rng.fork());
    let (mut suite, names) = (generator.suite(), generator.names());
    suite.padding = if is_like_kubernetes { PADDING } else { 0 };
    let mut options = Options::new(rng, names);
    let mut cached_counts = Vec::new();
    for step in 0..pick(rng, &[1, 2, 2, 2, 3]) {
        if step > 0 && one_in(rng, 4) {
            options.change(rng, names);
        }
        if step > 0 && !one_in(rng, 8) {
            generator.change(&mut suite);
        }
        if is_direct {
            (options.mode, options.shards) = (LaunchMode::Ginkgo, None);
        }
        session.start_step(&suite, step > 0 && one_in(rng, 3));
        let counts = compare(&mut session, &suite, names, &options, &cached_counts);
        cached_counts.extend(is_like_kubernetes.then_some(counts));
    }
}

/// Runs and judges one step. Returns the numbers of selected and of all specs.
fn compare(
    session: &mut Session,
    suite: &Suite,
    names: Names,
    options: &Options,
    cached_counts: &[(usize, usize)],
) -> (usize, usize) {
    let mut options = options.clone();
    // For Kubernetes' suite, `run` would look for a cluster.
    if suite.padding > 0 && options.mode.is_run() {
        options.mode = LaunchMode::GinkgoWithResults;
    }
    // Shards take the names of Kubernetes' suite as fixed.
    if suite.padding > 0 && matches!(names, Names::Random | Names::RandomOrder) {
        options.shards = None;
    }
    // No filter can exclude a serial spec whose name changes, so it would run in each shard and on each cluster.
    if suite.has_serial_spec_with_random_name() {
        options.use_one_session();
    }
    // Like the newest `ginkgo`, a direct run refuses names that change if it has several processes.
    if names == Names::Random && options.is_direct() {
        options.processes = 1;
    }
    let baseline = suite.can_end_early() || options.has("fail-fast");
    let baseline = baseline.then(|| session.run_baseline(&suite.baseline(), &options.baseline()));
    // A suite gets a short time limit only if it would never end, so the clock does not decide the verdict.
    let hangs = baseline
        .iter()
        .flat_map(|baseline| &baseline.trace)
        .any(|event| suite.hangs_in(event.node));
    if hangs {
        options.flags.push("timeout=1s");
    }
    // The newest `ginkgo` refuses names that change if it has several processes.
    let processes = if names == Names::Random { 1 } else { options.processes };
    let (ginkgo, mut multibeam) =
        session.run_both(&Options { processes, ..options.clone() }, &options);
    if options.mode == LaunchMode::RunOnTwoClusters {
        multibeam.drop_reruns_of_skips(&suite.groups());
    }
    let step = Step { suite, names, options: &options, ginkgo, baseline, multibeam, cached_counts };
    step.judge();
    step.counts()
}

fn one_in(rng: &mut Rng, count: u32) -> bool {
    rng.u32(..count) == 0
}

fn pick<T: Copy>(rng: &mut Rng, choices: &[T]) -> T {
    choices[rng.usize(..choices.len())]
}
