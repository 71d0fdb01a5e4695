use super::permutation;

/// The expected values are Go's output for `rand.New(rand.NewSource(seed)).Perm(12)`.
#[test]
fn permutations_match_go() {
    let cases: [(i64, [usize; 12]); 7] = [
        (0, [8, 2, 3, 0, 5, 7, 1, 6, 10, 4, 9, 11]),
        (1, [9, 4, 2, 6, 10, 0, 3, 11, 7, 5, 8, 1]),
        (42, [7, 5, 8, 9, 2, 1, 6, 0, 10, 4, 3, 11]),
        (-5, [2, 10, 7, 5, 1, 6, 0, 8, 11, 9, 4, 3]),
        (1 << 40, [7, 11, 1, 10, 2, 9, 6, 5, 3, 4, 0, 8]),
        ((1 << 31) - 1, [8, 2, 3, 0, 5, 7, 1, 6, 10, 4, 9, 11]),
        (i64::MIN, [9, 0, 5, 7, 3, 11, 1, 8, 6, 2, 10, 4]),
    ];
    for (seed, order) in cases {
        assert_eq!(permutation(seed, 12), order, "{seed}");
    }
    let long = permutation(7, 100_000);
    assert_eq!(long[..4], [2219, 84380, 70322, 77682]);
    assert_eq!((long[50_000], long[99_999]), (53_370, 64_199));
}
