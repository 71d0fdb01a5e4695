//! Compares the scheduler with the best possible schedules of small instances.

use multibeam_packing::optimum::SmallInstance;

#[test]
fn near_the_optimum_of_200_small_instances() {
    let mut worst = (0.0, 0);
    let mut exact = 0;
    for seed in 0..200 {
        let small = SmallInstance::draw(seed);
        let (took, best) = (small.scheduled(), small.optimum());
        assert!(took >= best, "seed {seed}: {took:?} is better than the best, {best:?}");
        let ratio = took.as_secs_f64() / best.as_secs_f64();
        exact += u32::from(ratio < 1.0001);
        if ratio > worst.0 {
            worst = (ratio, seed);
        }
    }
    println!("{exact} are optimal, the worst is {worst:?}");
    assert!(worst.0 <= 1.2, "seed {} takes {:.3} of the optimum", worst.1, worst.0);
    assert!(exact >= 170, "only {exact} of 200 are optimal");
}

/// The worst of the 200: three clusters with one process each. The two serial groups (37 s and 27 s) are
/// assigned to separate clusters before anything runs, and the long parallel groups (37 s, 32 s, and 20 s)
/// cannot all avoid these. The best schedule runs 32 s before 27 s, and 20 s before 37 s.
#[test]
fn the_worst_small_instance() {
    let small = SmallInstance::draw(149);
    let (took, best) = (small.scheduled(), small.optimum());
    println!("{took:?} against {best:?}");
    assert!(took <= best + best / 5, "{took:?} against {best:?}");
}
