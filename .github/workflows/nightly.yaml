# These jobs try new inputs every night, so they can fail whatever has changed. `.ci/run` gives the same targets
# and searches a fixed set of inputs.
name: nightly

on:
  schedule:
    - cron: "43 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

env:
  RUSTUP_TOOLCHAIN: 1.100.1

jobs:
  fuzz:
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - run: rustup toolchain install --profile minimal "$RUSTUP_TOOLCHAIN"
      # Each night goes on with the inputs that the last one has kept.
      - uses: actions/cache@v6
        with:
          path: target/fuzz/corpus
          key: fuzz-corpus-${{ github.run_id }}
          restore-keys: fuzz-corpus-
      - run: make fuzz FUZZ_SECONDS=300
      - if: failure()
        uses: actions/upload-artifact@v7
        with:
          name: fuzz
          path: target/fuzz/artifacts

  soak:
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/setup-go@v7
        with:
          go-version-file: tests/suites/go.mod
          cache: false
      - run: rustup toolchain install --profile minimal "$RUSTUP_TOOLCHAIN"
      # The searches choose new seeds themselves, and the simulation is told where to begin.
      - run: make soak SOAK_FROM=$((GITHUB_RUN_NUMBER * 10000000))
      - if: failure()
        uses: actions/upload-artifact@v7
        with:
          name: soak
          path: target/soak

  # This search needs root for its namespaces and mounts, so the job above skips it.
  services:
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    container:
      image: rust:1.100.1-trixie
      options: --privileged --init
    env:
      MULTIBEAM_NETWORK_TESTS: required
      MULTIBEAM_DISK_TESTS: required
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/setup-go@v7
        with:
          go-version-file: tests/suites/go.mod
          cache: false
      - run: tools/soak services
      - if: failure()
        uses: actions/upload-artifact@v7
        with:
          name: services
          path: |
            target/soak
            /tmp/mb-e2e-*/logs
            /tmp/mb-e2e-*/plan.txt
