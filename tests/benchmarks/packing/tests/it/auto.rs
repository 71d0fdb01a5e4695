//! Checks `processes: auto` and the time left, with the specs of a real run.

use std::time::Duration;

use multibeam_forecast::uniform_lower_bound;
use multibeam_model::GroupId;
use multibeam_packing::auto::{RealRun, TARGET};
use multibeam_packing::overload::{WORLDS, World};

#[test]
fn the_default_plan_is_close_to_the_lower_bound_for_unlimited_processes() {
    let run = RealRun::new(1, None);
    assert!(run.environment.hints[&TARGET].guessed.is_empty(), "the table knows them all");
    let simulated = run.environment.expected_run(&run.scenario).expect("it can run");
    let lower_bound = uniform_lower_bound(run.plan(), 1, 1000).expect("there are processes");
    println!("{:?} of {lower_bound:?}, with {} processes", simulated.end(), simulated.lives.len());
    assert!(simulated.end() <= lower_bound.mul_f64(1.02));
    assert!(simulated.lives.len() <= 32, "more would gain nothing");
    let mut sleepers =
        simulated.bars.iter().filter(|bar| !bar.serial && bar.length().as_secs() > 100);
    assert!(sleepers.all(|bar| bar.from.as_secs() < 15));
}

#[test]
fn auto_is_as_fast_as_a_fixed_process_count_on_several_clusters() {
    for clusters in [2, 3] {
        let [auto, fixed] = [None, Some(16)].map(|processes| {
            let run = RealRun::new(clusters, processes);
            run.environment.expected_run(&run.scenario).expect("it can run").end()
        });
        println!("{clusters}: {auto:?}, {fixed:?}");
        assert!(auto <= fixed.mul_f64(1.05), "{clusters}: {auto:?} instead of {fixed:?}");
    }
}

#[test]
fn a_spec_of_unknown_duration_starts_early() {
    for processes in [None, Some(16)] {
        let mut run = RealRun::new(1, processes);
        let groups = &mut run.scenario.targets[0].plan.groups;
        let long =
            groups.iter_mut().find(|group| group.expected.as_secs() == 261).expect("500 updates");
        long.expected = Duration::from_secs(4);
        let id: GroupId = long.id;
        run.environment.hints.get_mut(&TARGET).expect("hints").guessed.insert(id);
        let simulated =
            run.environment.simulate(&run.scenario, &run.actual_durations).expect("it ends");
        let bar = simulated.bars.iter().find(|bar| bar.group == id).expect("it runs");
        assert!(bar.from.as_secs() < 15, "{processes:?}: {bar:?}");
    }
}

#[test]
fn slow_the_time_left_is_close_to_the_true_one_in_a_replay() {
    // README.md says where the errors come from.
    let cases = [
        (1, None, 0.15),
        (1, Some(16), 0.15),
        (1, Some(4), 0.2),
        (2, Some(8), 0.16),
        (2, None, 0.21),
    ];
    for (clusters, processes, error) in cases {
        let ratios = RealRun::new(clusters, processes).times_left();
        assert_eq!(ratios.len(), 17);
        let is_close = |ratio: &f64| (ratio - 1.0).abs() <= error;
        assert!(ratios.iter().all(is_close), "{clusters} x {processes:?}: {ratios:.2?}");
    }
}

#[test]
fn slow_nothing_fails_on_clusters_that_slow_down() {
    for (name, world) in WORLDS {
        let [auto, four, many] =
            [None, Some(4), Some(25)].map(|processes| World { processes, ..world }.run(1));
        let times = [&auto, &four, &many].map(|run| (run.seconds.len(), run.failed));
        println!("{name}: {times:?}");
        assert_eq!(auto.failed, 0, "{name}");
        assert!(auto.seconds.len() < four.seconds.len(), "{name}");
        assert!(name != "handles 2" || many.failed > 0, "the model can fail");
    }
}

#[test]
fn concurrency_backs_off_and_recovers() {
    let seconds = WORLDS[3].1.run(2).seconds;
    let weight =
        |from: usize| seconds[from..from + 20].iter().map(|second| second.1).sum::<f64>() / 20.0;
    println!("{:.1?}", (0..14).map(|at| (seconds[at * 20].0, weight(at * 20))).collect::<Vec<_>>());
    assert!(weight(100) < 6.0 && weight(220) > 1.5 * weight(100));
}

#[test]
fn processes_end_when_memory_is_short() {
    let seconds = WORLDS[4].1.run(3).seconds;
    assert!(seconds[50].0 > 20);
    // Processes with long specs finish them first.
    assert!(seconds[200..].iter().all(|(processes, _)| *processes <= 10));
}
