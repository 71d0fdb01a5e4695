//! Runs libFuzzer on the target that `FUZZ_TARGET` names. If `FUZZ_CORPUS` is set, first writes the target's seeds to
//! that directory.
#![no_main]

use std::path::Path;
use std::sync::LazyLock;
use std::{env, fs};

use multibeam_fuzz::Target;

static TARGET: LazyLock<Target> = LazyLock::new(|| {
    let name = env::var("FUZZ_TARGET").unwrap_or_default();
    Target::named(&name).expect("FUZZ_TARGET should name a file in src/targets")
});

fn write_seeds() {
    let Some(corpus) = env::var_os("FUZZ_CORPUS") else { return };
    for (number, seed) in TARGET.seeds().expect("seeds can be made").iter().enumerate() {
        let path = Path::new(&corpus).join(format!("seed-{number}"));
        fs::write(path, seed).expect("FUZZ_CORPUS should be a folder that can be written");
    }
}

libfuzzer_sys::fuzz_target!(init: write_seeds(), |input: &[u8]| {
    TARGET.check(input);
});
