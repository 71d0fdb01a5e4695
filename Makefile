# The two commands of the README are `make demo` and `make test`; `make help` lists the rest.
.DEFAULT_GOAL := help
.PHONY: help build suites newest-ginkgo demo test test-slow test-real quick lint check docs reference bench bench-ledger bench-year trial soak image dist fuzz clean

help: ## list the commands
	@awk -F':.*## ' '/^[a-z-]+:.*## /{printf "  make %-13s %s\n", $$1, $$2}' Makefile

build: ## build the multibeam binary (target/release/multibeam)
	@tools/need cargo
	cargo build --release --locked -p multibeam

suites: ## build the Ginkgo suites that tests, demo, and benchmark run
	@tools/need go
	tests/suites/build

newest-ginkgo: ## try the newest Ginkgo that the Go module proxy has: same results and report files as its own
	@tools/need cargo go
	tests/suites/try-newest

demo: ## three versions of a real Ginkgo suite over six clusters, half a minute once it is built; results in ./results
	@tools/need cargo go
	tools/demo/run

test: ## the tests of all crates, and the end-to-end tests, except the slow ones; .ci/run has the rest
	@tools/need cargo go
	tools/test

test-slow: ## what `make test` leaves out: longer end-to-end tests, searches, simulations, large inputs, long outages, all Ginkgo versions
	@tools/need cargo go
	tools/test --slow

test-real: ## tests with a real control plane, which micromamba gets, and as root with a real node
	tests/real-cluster/run

quick: ## tests of the crates that you have changed, and of those that use them directly
	@tools/quick

lint: ## formatting, lints, and the notices of dependencies
	@tools/need cargo python3
	python3 deploy/licenses/notices.py
	cargo fmt --all --check
	cargo clippy --workspace --all-targets --features multibeam-fuzz/libfuzzer,multibeam-packing/benchmarks --locked -- -D warnings
	@# Tests enable features, such as the fixtures, that the installed binary must compile without.
	cargo check --locked -p multibeam

check: lint ## the same, and shell scripts, licenses, and rules of dependencies; needs micromamba, or cargo-deny and ShellCheck
	tools/shellcheck
	tools/deny
	cargo test --locked -p multibeam-repository

docs: ## check all links, and build the manual as a book in target/manual; needs Node.js
	tools/manual/build

reference: ## generate docs/reference and the values on the pages of limits
	tools/reference/run
	UPDATE=1 cargo test --quiet --locked -p multibeam-repository limits_page::

bench: ## against `ginkgo -p`, against the limit in virtual time, and the ledger beside etcd
	@tools/need cargo go
	tests/benchmarks/ginkgo/run
	cargo run --release --locked -p multibeam-packing --features benchmarks
	cargo bench --locked -p multibeam-packing --features benchmarks
	tests/benchmarks/ledger/run

bench-ledger: ## only the ledger beside etcd and 1,000 workers, some ten minutes; options: tests/benchmarks/ledger/run -h
	@tools/need cargo
	tests/benchmarks/ledger/run

bench-year: ## the memory and disk space of the services after 365 nights, some hours
	tests/benchmarks/ledger/year

trial: ## kill -9 in each step of the ledger's life while 500 reports/s arrive, a minute
	@tools/need cargo
	tests/benchmarks/ledger/run trial

soak: ## the simulation and the searches, side by side, for SOAK_MINUTES (60)
	@tools/soak

image: ## the static container image, checked; needs no container engine
	@tools/need cargo python3 strip
	deploy/image/test

dist: ## what a release consists of, in dist/: static programs, archives, Debian packages, images, checksums
	@tools/need cargo python3
	deploy/dist dist

fuzz: ## libFuzzer on every decoder, for FUZZ_SECONDS (10) each; needs a C++ compiler
	@tests/fuzz/run $${FUZZ_SECONDS:-10}

clean: ## remove what was built
	cargo clean
	rm -rf tests/suites/bin
