name: ci

on:
  push:
    branches: [main]
  pull_request:
  workflow_call:

permissions:
  contents: read

concurrency:
  group: ci-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  run:
    name: ${{ matrix.job }}
    strategy:
      fail-fast: false
      matrix:
        # The jobs of .ci/run.
        job: [check, test, slow, upgrade, kubernetes]
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    # As root on Debian, .ci/run installs what its tests need. Those that cut networks and fill up disks make
    # namespaces and mounts. --init reaps the processes that tests orphan. A kubelet needs the host's cgroups.
    container:
      image: rust:1.100.1-trixie
      options: --privileged --init --cgroupns host
    env:
      RUSTUP_TOOLCHAIN: 1.100.1
      MULTIBEAM_NODE_TESTS: required
    steps:
      - uses: actions/checkout@v7
        with:
          # The upgrade tests build the last release.
          fetch-depth: 0
          persist-credentials: false
      - uses: actions/setup-go@v7
        with:
          go-version-file: tests/suites/go.mod
          cache: false
      - uses: actions/setup-python@v7
      - uses: actions/setup-node@v7
        with:
          node-version-file: tools/manual/package.json
          package-manager-cache: false
      - uses: actions/cache@v6
        with:
          path: |
            ~/.cache/go-build
            ~/go/pkg/mod
          key: go-${{ matrix.job }}-${{ hashFiles('tests/suites/**/*.sum', 'deploy/check') }}
      # It installs cargo-deny, ShellCheck, and the programs of Kubernetes for tests/real-cluster.
      - uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
      - name: Install tools
        run: |
          git config --global --add safe.directory "$GITHUB_WORKSPACE"
          rustup component add clippy rustfmt
          apt-get update
          apt-get install --yes --no-install-recommends systemd
      # It keeps the builds of third-party crates, and never those of the workspace.
      - uses: Swatinem/rust-cache@v2
        with:
          key: ${{ matrix.job }}
          # Pull requests use the cache of main.
          save-if: ${{ github.ref == 'refs/heads/main' }}
      - if: matrix.job == 'upgrade'
        uses: actions/cache@v6
        with:
          path: target/upgrade
          key: release-${{ hashFiles('tests/compatibility/upgrade') }}
      - run: .ci/run ${{ matrix.job }}
