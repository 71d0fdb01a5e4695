//! Go's `rand.New(rand.NewSource(seed)).Perm(n)`, with exactly the same numbers. Go guarantees that the
//! numbers for a seed never change.

mod state;

use self::state::INITIAL_STATE;

/// The number of 64-bit words in the generator's state.
const STATE_LENGTH: usize = 607;

/// Each output is the sum of two state words that are this far apart.
const TAP: usize = 273;

const PRIME: i64 = (1 << 31) - 1;

/// An additive lagged Fibonacci generator.
struct GoRng {
    words: [u64; STATE_LENGTH],
    tap: usize,
    feed: usize,
}

impl GoRng {
    fn new(seed: i64) -> Self {
        let mut seed = match seed.rem_euclid(PRIME) {
            0 => 89_482_311,
            seed => seed.unsigned_abs(),
        };
        // As in Go, the state is seeded from a Park-Miller generator, whose first 20 outputs are discarded.
        let mut next = || {
            seed = seed * 48_271 % PRIME.unsigned_abs();
            seed
        };
        for _ in 0..20 {
            next();
        }
        let words = INITIAL_STATE.map(|word| word ^ (next() << 40) ^ (next() << 20) ^ next());
        Self { words, tap: 0, feed: STATE_LENGTH - TAP }
    }

    /// The next 31 bits.
    fn draw(&mut self) -> u32 {
        let step_back = |index: usize| index.checked_sub(1).unwrap_or(STATE_LENGTH - 1);
        self.tap = step_back(self.tap);
        self.feed = step_back(self.feed);
        let sum = self.words[self.feed].wrapping_add(self.words[self.tap]);
        self.words[self.feed] = sum;
        u32::try_from(sum << 1 >> 33).expect("31 bits are left")
    }

    /// A number below `end`. All are equally likely.
    fn below(&mut self, end: u32) -> u32 {
        if end.is_power_of_two() {
            return self.draw() & (end - 1);
        }
        let unbiased_limit = (1 << 31) - (1 << 31) % end;
        loop {
            let drawn = self.draw();
            if drawn < unbiased_limit {
                return drawn % end;
            }
        }
    }
}

/// The numbers below `length` in the order that `seed` gives.
pub fn permutation(seed: i64, length: usize) -> Vec<usize> {
    let mut rng = GoRng::new(seed);
    let mut order = vec![0; length];
    for (next, end) in (0..length).zip(1..) {
        let swap_index = rng.below(end) as usize;
        order[next] = order[swap_index];
        order[swap_index] = next;
    }
    order
}

#[cfg(test)]
mod tests;
