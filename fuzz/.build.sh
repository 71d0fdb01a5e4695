#!/usr/bin/env bash
# Feeds every decoder of bytes from outside with damaged ones: `fuzz/run SECONDS [TARGET...]`, so
# many seconds for each target. Stops at the first input that panics, hangs, or takes too much
# memory, and keeps it in fuzz/artifacts/. Give that file to the target's program to see it again.
#
# The fuzzer is LLVM's, guided by the coverage of our code and of all it uses. The flags below are
# those of `cargo fuzz --sanitizer none`: that part of the compiler is in the stable one, so neither
# cargo-fuzz nor a nightly toolchain is needed. What it learns stays in fuzz/corpus/.
set -euo pipefail
cd "$(dirname "$0")"
../tests/need cargo g++

seconds=${1:?usage: fuzz/run SECONDS [TARGET...]}
shift
targets=("$@")
if [ $# -eq 0 ]; then
  for file in fuzz_targets/*.rs; do
    name=${file##*/}
    targets+=("${name%.rs}")
  done
fi

host=$(rustc -vV | sed -n 's/^host: //p')
export RUSTFLAGS="--cfg fuzzing -Cpasses=sancov-module -Cllvm-args=-sanitizer-coverage-level=4 \
-Cllvm-args=-sanitizer-coverage-inline-8bit-counters -Cllvm-args=-sanitizer-coverage-pc-table \
-Cllvm-args=-sanitizer-coverage-trace-compares"
export CARGO_TARGET_DIR=$PWD/target
# With a target given, build scripts and macros are built without these flags.
cargo build --release --locked --target "$host"
bin=$CARGO_TARGET_DIR/$host/release

