//! Checks that the simulation finds each planted fault, because a simulation that cannot fail proves nothing.

use std::sync::Mutex;
use std::sync::atomic::{AtomicUsize, Ordering};

use multibeam_fixtures::process::ran_in_child;
use multibeam_sim::{FAULTS, Fault, run};

/// How many seeds may be needed to find a fault.
const MAX_SEEDS: u64 = 4_000;

/// The first seed that notices a fault, and the broken rule.
fn find(fault: Fault) -> Option<(u64, String)> {
    (0..MAX_SEEDS).find_map(|seed| {
        let broken = run(seed, Some(fault)).broken?;
        // If the seed also fails without the planted fault, the reason is something else.
        run(seed, None).broken.is_none().then_some((seed, broken))
    })
}

fn print_detection(fault: Fault, seed: Option<&(u64, String)>) {
    let name = format!("{fault:?}");
    match seed {
        Some((seed, violation)) => {
            let violation: String = violation.chars().take(110).collect();
            println!("{name:<24} after {:>4} seeds: {violation}", seed + 1);
        }
        None => println!("{name:<24} not found"),
    }
}

#[test]
fn slow_every_planted_fault_is_found() {
    if ran_in_child() {
        return;
    }
    // Cores panic if their own rules are broken. Here that is expected, so the messages are hidden.
    std::panic::set_hook(Box::new(|_| {}));
    let next = AtomicUsize::new(0);
    let detections = Mutex::new(Vec::new());
    std::thread::scope(|scope| {
        for _ in 0..2 {
            scope.spawn(|| {
                let only = std::env::var("SIM_FAULT").unwrap_or_default();
                while let Some(fault) = FAULTS.get(next.fetch_add(1, Ordering::Relaxed)) {
                    if !format!("{fault:?}").contains(&only) {
                        continue;
                    }
                    let seed = find(*fault);
                    print_detection(*fault, seed.as_ref());
                    detections.lock().unwrap().push((*fault, seed));
                }
            });
        }
    });
    let _ = std::panic::take_hook();
    let mut detections = detections.into_inner().unwrap();
    detections.sort_by_key(|(fault, _)| *fault);
    let missed: Vec<Fault> =
        detections.iter().filter(|(_, seed)| seed.is_none()).map(|(fault, _)| *fault).collect();
    assert!(missed.is_empty(), "not found within {MAX_SEEDS} seeds: {missed:?}");
}
