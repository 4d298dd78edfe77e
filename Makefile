# Tools are built from source at a pinned version, once, into TOOLS.
TOOLS ?= $(CURDIR)/bin
GOLANGCI_VERSION := v2.15.0
GOLANGCI := $(TOOLS)/golangci-lint-$(GOLANGCI_VERSION)

# Packages tested at a time. Each starts databases of its own, so more than the
# machine has cores only makes all of them slow.
PARALLEL ?= 2

# Tests of a package at a time. Most of them wait, for the database or for a lease
# to end, so a few more than the machine has cores keep it busy.
TESTS ?= 4

# What tests draw that try something else each time: the same for whoever delivers, or an old fault would stop a change that has nothing to do with it.
# SEED= has them draw anew; so do make soak and go test.
SEED ?= 1

# go test under the race detector, without costs that find nothing here: the second that each process sleeps when it exits,
# debugging symbols, checks of unsafe pointers (Coppice has none), and go vet (make vet runs it).
RACE_TEST := GORACE="atexit_sleep_ms=0 $$GORACE" go test -race -vet=off -gcflags='all=-dwarf=false -d=checkptr=0'

# The packages that take longest come first, or one of them runs alone in the end. Those that mostly wait
# come next, so that they run beside store, which keeps the cores busy.
PACKAGES := ./store ./engine ./internal/chaos ./internal/testdb ./reaper ./internal/cli ./...

# What make test-versions runs on, and which of the test targets.
VERSIONS ?= 14 15 16 17 18
SUITE ?= test

# What make bench-page reads, relative to bench/: one results file, or several from --long runs, oldest first.
RESULTS ?= out/results.json

PGBOUNCER ?= $(shell command -v pgbouncer || echo /usr/sbin/pgbouncer)

.DEFAULT_GOAL := help

help: ## list these targets
	@awk -F ':.*## ' '/^[a-z-]+:.*## / { printf "%-14s %s\n", $$1, $$2 }' $(MAKEFILE_LIST)

test: ## run the tests against a real PostgreSQL, except the slow ones: under five minutes on two cores
	COPPICE_SEED=$(SEED) go test -short -vet=off -timeout 15m -p $(PARALLEL) -parallel $(TESTS) $(PACKAGES)

test-full: ## run every test under the race detector, with fault injection, all interleavings and the upgrade from the release
	COPPICE_SEED=$(SEED) $(RACE_TEST) -timeout 40m -p $(PARALLEL) -parallel $(TESTS) $(PACKAGES)

cover: ## run the tests and print the coverage of each package
	go test -timeout 20m -p $(PARALLEL) -coverpkg=./... -coverprofile=coverage.out ./...
	go tool cover -func=coverage.out | tail -1

# Most of its tests wait most of the time, so four go side by side on two cores.
chaos: ## kill, freeze, cut off and starve workers and the server, for less than five minutes; RUN names one test
	COPPICE_CHAOS=1 COPPICE_PGBOUNCER=$$(command -v $(PGBOUNCER)) go test -count 1 -v -timeout 15m -parallel 4 -run '$(RUN)' ./internal/chaos

soak: ## walk the model for a million steps, run a tree of a million, list ten million dead letters, keep the server away for half an hour and race everything many times: hours
	COPPICE_MODEL_STEPS=1000000 go test -count 1 -timeout 90m -run 'TestEveryStepIsTheModels' ./store
	COPPICE_MILLION=1 go test -count 1 -v -timeout 60m -p 1 -run 'TestAMillion' ./store ./engine
	COPPICE_DEAD_ROWS=10000000 go test -count 1 -v -timeout 90m -run 'TestTenMillionDeadLetters' ./store
	COPPICE_OUTAGE=30m go test -count 1 -v -timeout 60m -run 'TestALongOutage' ./internal/chaos
	COPPICE_INTERLEAVE=all go test -count 1 -timeout 90m -run 'TestARestoreStoppedBefore|TestARestoreRunsInto' ./store
	COPPICE_INTERLEAVE=all go test -race -count 10 -timeout 90m -p 1 -run 'Race|Racing|Pair|Groups|Limits|Many|Crowd|Model' ./store ./engine

fuzz: ## try any input on everything that takes some, SECONDS_EACH (20) a target: five minutes
	.ci/fuzz

model: ## check the formal model of the protocol, and that it catches what is broken on purpose: four minutes; needs spin
	docs/model/check

bench: ## measure Coppice and other job systems side by side, for almost an hour; BENCH="--peer coppice,river" measures some
	cd bench && go build -o out/ . && out/bench run --json out/results.json --svg out $(BENCH)

bench-short: ## the same at small sizes, in a few minutes: it shows that all of it works
	cd bench && go build -o out/ . && out/bench run --short $(BENCH)

bench-page: ## write the results of make bench into bench/RESULTS.md, docs/performance.md and the README; RESULTS names other files
	cd bench && go run . page $(RESULTS)

bench-go: ## run the benchmarks of single functions, with their memory
	go test -run '^$$' -bench . -benchmem -timeout 30m -p 1 ./...

test-versions: ## run make test, or SUITE, on each version of PostgreSQL in VERSIONS, such as 18 or 14.5; micromamba fetches those that are not installed
	@set -e; for version in $(VERSIONS); do \
		bin=$$(.ci/postgres $$version); \
		echo "=== PostgreSQL $$version: $$bin"; \
		PATH="$$bin:$$PATH" COPPICE_POSTGRES=$${version%%.*} $(MAKE) --no-print-directory $(SUITE); \
	done

test-pgbouncer: ## run the core behind PgBouncer in transaction mode; PGBOUNCER names the program
	COPPICE_PGBOUNCER=$(PGBOUNCER) $(RACE_TEST) -run BehindPgBouncer -count 1 -timeout 5m ./engine ./internal/cli

readme-check: ## run the commands that the README shows
	COPPICE_README_CHECK=1 go test -run TestReadmeCommandsRun -count 1 -v -timeout 30m ./internal/repocheck

build: ## build the coppice command into bin/
	go build -o bin/ ./cmd/...

fmt: $(GOLANGCI) ## format the code
	$(GOLANGCI) fmt

vet: ## run go vet
	go vet ./...
	cd bench && go vet ./...

lint: $(GOLANGCI) ## run the linters of .golangci.yml
	$(GOLANGCI) run ./...
	cd bench && $(GOLANGCI) run ./...

clean: ## remove what the other targets built
	rm -rf bin coverage.out bench/out bench/peers/node/node_modules

$(GOLANGCI):
	GOBIN=$(TOOLS)/install go install github.com/golangci/golangci-lint/v2/cmd/golangci-lint@$(GOLANGCI_VERSION)
	mv $(TOOLS)/install/golangci-lint $@
	rmdir $(TOOLS)/install

.PHONY: help test test-full test-versions test-pgbouncer cover chaos soak fuzz model bench bench-short bench-page bench-go readme-check build fmt vet lint clean
