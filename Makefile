# The front door. Each goal installs what it lacks (scripts/setup.sh), points the build at the
# compiled RocksDB (scripts/env.sh) and calls cargo with the one profile everything shares.

SHELL := bash
.DEFAULT_GOAL := help
MAKEFLAGS += --no-print-directory

PROFILE ?= quick
CARGO_FLAGS = --profile $(PROFILE) --locked
# Only `sql::scan` needs DataFusion. `clippy` and `doc` check it, and `installs` runs it.
LEAN_FLAGS = $(CARGO_FLAGS) --no-default-features
# All controls use one set of packages, so that each crate is compiled only once with its faults.
PLANTS_FLAGS = $(LEAN_FLAGS) --features plants \
	-p meridian-world -p txn -p paxos -p meridian-session -p meridian-language -p meridian-sim-sql -p meridian-node
ENV = scripts/setup.sh && . scripts/env.sh
# Property tests draw the same examples each time; with another seed they look elsewhere.
export PROPTEST_RNG_SEED ?= 1
export BOLERO_RANDOM_SEED ?= 1
TARGET := $(or $(CARGO_TARGET_DIR),target)

.PHONY: help demo lab test sql ci controls installs setup build release package fmt fmt-check clippy lint-scripts doc bench peers images clean-demo

help: ## this list
	@sed -nE 's/^([a-z-]+):[^#]*## (.*)/  make \1\t\2/p' Makefile | expand -t 20

demo: ## a three-replica universe with two weeks of flights, and a prompt
	@$(ENV) && cargo build $(CARGO_FLAGS) -p cli && \
		scripts/demo.sh "$(TARGET)/$(PROFILE)/meridian"

lab: ## all experiments with clocks, and their pages opened in a browser
	@$(ENV) && cargo build $(CARGO_FLAGS) -p cli && \
		"$(TARGET)/$(PROFILE)/meridian" lab run-all --out lab-out && scripts/check-reports.sh lab-out

test: ## every test of the workspace, also after one has failed
	@$(ENV) && cargo test $(LEAN_FLAGS) --workspace --no-fail-fast

sql: ## the SQL cases in tests/sql; FILES=text selects the files with this text in their path
	@$(ENV) && SQL_FILES=$(FILES) cargo test $(LEAN_FLAGS) --workspace --test sql_cases -- --nocapture

ci: setup fmt-check clippy lint-scripts doc test controls ## what a change must pass: format, lints, documentation, tests

controls: ## planted faults, which checkers must catch
	@$(ENV) && cargo test $(PLANTS_FLAGS) --test plants --test plant_single_step --test plant_own_ballot
	@$(ENV) && cargo test $(PLANTS_FLAGS) --test all plants
	@$(ENV) && cargo test $(PLANTS_FLAGS) --test rules plants
	@$(ENV) && cargo test $(PLANTS_FLAGS) --test access plants

installs: ## `cargo install --git`, a project with a Git dependency, and a DataFusion program
	@$(ENV) && cargo test $(LEAN_FLAGS) --workspace --test installs
	@$(ENV) && cargo test $(CARGO_FLAGS) -p sql --lib --test scan
	@$(ENV) && cargo run $(CARGO_FLAGS) -p meridian-released --features datafusion --example datafusion

setup: ## install what is missing (libclang, RocksDB)
	@scripts/setup.sh

release: PROFILE := release
release: export ROCKSDB_LEVEL := release
release: ## the binary as it is published: slower to build, faster to run
	@$(ENV) && cargo build $(CARGO_FLAGS) -p cli

package: release ## a tarball and a .deb of the published binary, in dist/
	@scripts/package.sh "$(TARGET)/release/meridian" dist

build: ## the whole workspace
	@$(ENV) && cargo build $(LEAN_FLAGS) --workspace

fmt: ## format the sources
	@cargo fmt --all

fmt-check:
	@cargo fmt --all --check

clippy: ## lints, warnings are errors
	@$(ENV) && cargo clippy $(CARGO_FLAGS) --workspace --all-targets -- -D warnings

lint-scripts: ## shellcheck, ruff, mypy and deno on the scripts
	@scripts/lint-scripts.sh

doc: ## the API documentation, warnings are errors
	@$(ENV) && export RUSTDOCFLAGS="-D warnings" && cargo doc $(CARGO_FLAGS) --no-deps --workspace

bench: PROFILE := release
bench: export ROCKSDB_LEVEL := release
bench: ## benchmarks, with the release profile
	@$(ENV) && cargo bench --locked --workspace

# MERIDIAN names another binary to measure.
peers: ## Meridian beside etcd and PostgreSQL; writes a table into docs/internals/performance.md
	@[ -n "$(MERIDIAN)" ] || $(MAKE) release
	@scripts/peers.sh "$(or $(MERIDIAN),$(TARGET)/release/meridian)"

# MERIDIAN names another binary to put into the images.
images: ## build the container images with buildah and test them; needs root, but no engine
	@[ -n "$(MERIDIAN)" ] || $(MAKE) release
	@scripts/images.sh "$(or $(MERIDIAN),$(TARGET)/release/meridian)"

clean-demo: ## remove the demo's universe
	@data="$${DEMO_DATA:-meridian-data/demo}"; rm -rf "$$data" "$${data%/}.state"
