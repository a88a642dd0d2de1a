# The front door. Each goal installs what it lacks (scripts/setup.sh), points the build at the
# compiled RocksDB (scripts/env.sh) and calls cargo with the one profile everything shares.

SHELL := bash
.DEFAULT_GOAL := help
MAKEFLAGS += --no-print-directory

PROFILE = quick
CARGO_FLAGS = --profile $(PROFILE) --locked
CARGO = scripts/cargo.sh
# Runs a command in the copy of the sources that all checkouts share. With PROGRAM_TOO, this checkout
# then gets the program.
SHARED = scripts/shared-build.sh
PROGRAM_TOO = MERIDIAN_WANTS_PROGRAM=1
# The same for a pass that no edit repeats. Incremental data would only cost time and disk.
ONCE = CARGO_INCREMENTAL=0 $(SHARED)
ENV = scripts/setup.sh && . scripts/env.sh
# Property tests draw the same examples each time; with another seed they look elsewhere.
export PROPTEST_RNG_SEED ?= 1
export BOLERO_RANDOM_SEED ?= 1
TARGET := $(or $(CARGO_TARGET_DIR),target)

PROGRAM = $(TARGET)/$(PROFILE)/meridian

.PHONY: $(shell sed -nE 's/^([a-z-]+):.*/\1/p' Makefile)

help: ## this list
	@sed -nE 's/^([a-z-]+):[^#]*## (.*)/  make \1\t\2/p' Makefile | expand -t 20

demo: build ## a three-replica universe with two weeks of flights, and a prompt
	@scripts/demo.sh "$(PROGRAM)"

lab: build ## all experiments with clocks, and their pages opened in a browser
	@"$(PROGRAM)" lab run-all --out lab-out && scripts/check-reports.sh lab-out

SITE = $(TARGET)/lab-site
lab-site: build ## the laboratory's page without a server, in target/lab-site
	@scripts/wasm.sh rustc -p lab --crate-type cdylib
	@"$(PROGRAM)" lab site "$(TARGET)/wasm32-unknown-unknown/site/lab.wasm" "$(SITE)"

# Uses the site in a browser, and compares each run with that of the program.
test-site: lab-site
	@MERIDIAN="$(PROGRAM)" scripts/check-reports.sh "file://$(abspath $(SITE))/index.html"

build: ## the program, as the demo and the tests use it
	@$(PROGRAM_TOO) $(CARGO) build --bin meridian

check: ## before a commit: format, tidy rules, and lints of the libraries and the program
	@$(SHARED) scripts/steps.sh fmt-check tidy clippy-product

test: ## all tests but the slow ones, with the planted faults
	@$(PROGRAM_TOO) $(SHARED) scripts/steps.sh test-build test-run test-docs

ci: ## what a change must pass: `test` and the linters
	@$(SHARED) scripts/steps.sh setup fmt-check clippy lint-scripts features test

# With RESUME=1, the steps that have passed since the last start are left out.
full: ## `ci`, the slow tests, an upgrade, DataFusion, installs, the book, the site, the package, images, outside suites and searches
	@[ -n "$(RESUME)" ] || rm -f "$(TARGET)/full-steps"
	@scripts/steps.sh --record "$(TARGET)/full-steps" ci test-slow book test-site searches upgrade suites go-clients java-clients postgres-clients postgres-queries postgres-schedules alone datafusion installs package images

tidy:
	@$(CARGO) test -p tidy --test tidy -- --quiet

# `clippy` has the same packages and flags, and so reuses this work.
clippy-product:
	@$(CARGO) clippy --workspace --lib --bins -- -D warnings

test-build:
	@$(CARGO) build --workspace --lib --bins --examples --tests --keep-going

test-run:
	@$(SHARED) scripts/test.sh --workspace --tests

test-slow: test-build ## browsers, outside clients, S3, all experiments and long ranges of seeds
	@$(SHARED) scripts/test.sh --workspace --tests --slow

test-docs:
	@$(CARGO) test --workspace --doc --no-fail-fast

sql: ## the SQL cases in tests/sql; FILES=text selects the files with this text in their path
	@SQL_FILES=$(FILES) $(CARGO) test -p client --test cases --test sql_cases --no-fail-fast -- --nocapture cases_have

controls: ## only the planted faults, which checkers must catch
	@$(SHARED) scripts/test.sh --workspace --test 'plant*'
	@$(SHARED) scripts/test.sh --workspace --test all --test rules --test access plants::

features:
	@scripts/check-features.sh

# PREVIOUS names a binary of the previous release. Otherwise that release is built from git.
upgrade: build ## replace three servers of the previous release under load, and roll one back
	@scripts/upgrade.sh "$(PROGRAM)"

searches: build ## the random checkers, with new seeds
	@scripts/searches.sh "$(PROGRAM)"

suites: build ## the test suites of Google's clients for Python, Go and Java
	@scripts/suites.sh "$(PROGRAM)" --server Meridian

go-clients: build ## Google's clients for Go, and Porcupine on three servers; needs Go
	@scripts/go-clients.sh "$(PROGRAM)"

java-clients: build ## Google's client for Java, JDBC, Hibernate, Flyway and Beam; needs Java and Maven
	@scripts/java-clients.sh "$(PROGRAM)"

postgres-clients: build ## six drivers of PostgreSQL, pandas, pgbench, Django and pgvector's package at the PostgreSQL port
	@scripts/postgres-clients.sh "$(PROGRAM)"

postgres-schedules: build ## concurrent sessions and PostgreSQL's isolation specs, beside a real PostgreSQL
	@scripts/postgres-schedules.sh "$(PROGRAM)" --servers 3
	@scripts/postgres-schedules.sh "$(PROGRAM)" --specs

postgres-queries: build ## random statements beside a real PostgreSQL
	@scripts/postgres-queries.sh "$(PROGRAM)"

alone: ## each main library and the program by itself, because other packages can hide a missing feature
	@$(ENV) && for package in $(filter-out tests,$(subst /Cargo.toml,,$(wildcard */Cargo.toml))); do \
		$(ONCE) cargo check $(CARGO_FLAGS) -p $$package || failed=1; done; [ -z "$$failed" ]
	@$(ENV) && $(ONCE) cargo clippy $(CARGO_FLAGS) -p client --no-default-features -- -D warnings

SCAN = -p sql --features datafusion
datafusion: ## `sql::scan`: its tests, example, lints and documentation
	@$(ENV) && $(SHARED) cargo test --locked --profile once $(SCAN) --test scan
	@$(ENV) && $(SHARED) cargo run --locked --profile once $(SCAN) --example datafusion
	@$(ENV) && $(ONCE) cargo clippy $(CARGO_FLAGS) $(SCAN) --test scan --example datafusion --no-deps -- -D warnings
	@$(ENV) && RUSTDOCFLAGS="-D warnings" $(ONCE) cargo doc $(CARGO_FLAGS) $(SCAN) --lib --no-deps

installs: build ## `cargo install`, packing, and projects with a Git or a path dependency
	@$(CARGO) test --test installs

setup: ## install what is missing (libclang, RocksDB)
	@scripts/setup.sh

release: PROFILE := release
release: export ROCKSDB_LEVEL := release
release: ## the binary as it is published: slower to build, faster to run
	@$(ENV) && cargo build $(CARGO_FLAGS) -p cli

measure: PROFILE := measure
measure: export ROCKSDB_LEVEL := release
measure: ## a binary for measurements, which is quick to build again after a change
	@$(ENV) && cargo build $(CARGO_FLAGS) -p cli

# MERIDIAN names another binary to pack.
package: ## a tarball and a .deb of the published binary, in dist/
	@[ -n "$(MERIDIAN)" ] || $(MAKE) release
	@scripts/package.sh "$(or $(MERIDIAN),$(TARGET)/release/meridian)" dist

fmt: ## format the sources
	@cargo fmt --all

fmt-check:
	@cargo fmt --all --check

# With `--all-targets`, cargo would check each library once more, as a benchmark.
clippy: ## lints, warnings are errors
	@$(CARGO) clippy --workspace --lib --bins --examples --tests --bench '*' -- -D warnings

lint-scripts: ## shellcheck, ruff, mypy and deno on the scripts
	@scripts/lint-scripts.sh

doc: ## the documentation of all crates, warnings are errors
	@RUSTDOCFLAGS="-D warnings" $(CARGO) doc --workspace --no-deps --keep-going

book: doc ## the manual and the API documentation as a site with search, in target/book
	@$(SHARED) bash -c 'scripts/book.sh "$${CARGO_TARGET_DIR:-target}/doc" "$$0"' "$(abspath $(TARGET))/book"

bench: PROFILE := release
bench: export ROCKSDB_LEVEL := release
bench: ## benchmarks, with the release profile
	@$(ENV) && cargo bench --locked

# MERIDIAN names another binary to measure.
peers: ## Meridian beside etcd, PostgreSQL and SQLite; writes the figures of the manual and the README
	@[ -n "$(MERIDIAN)" ] || $(MAKE) release
	@scripts/peers.sh "$(or $(MERIDIAN),$(TARGET)/release/meridian)"

# MERIDIAN names another binary to put into the images.
images: ## build the container images with buildah and test them; needs root, but no engine
	@[ -n "$(MERIDIAN)" ] || $(MAKE) release
	@scripts/images.sh "$(or $(MERIDIAN),$(TARGET)/release/meridian)"

clean-demo: ## remove the demo's universe
	@data="$${DEMO_DATA:-meridian-data/demo}"; rm -rf "$$data" "$${data%/}.state"
