# Tools are installed at a pinned version, once, into TOOLS.
TOOLS ?= $(CURDIR)/bin
GOLANGCI_VERSION := v2.16.0
GOLANGCI := $(TOOLS)/golangci-lint-$(GOLANGCI_VERSION)
NFPM_VERSION := v2.48.0
export NFPM := $(TOOLS)/nfpm-$(NFPM_VERSION)
COMPOSE_VERSION := 5.5.1
COMPOSE := $(TOOLS)/compose-$(COMPOSE_VERSION)/bin/docker-compose

# Packages tested in parallel. Each creates its own databases, so exceeding the number of cores only slows all of them.
PARALLEL ?= 2

# Parallel tests per package. Most wait for the database or for a lease to expire, so a few more than the number of
# cores keep the machine busy.
TESTS ?= 4

# The seed of randomized tests. It is fixed so that an old bug cannot block an unrelated change. SEED= picks a random
# one, as do make soak and go test.
SEED ?= 1

# .ci/run replaces this with a program that also records the time of each test.
GO_TEST ?= go test

# go test under the race detector, without costs that find nothing here: the second that each process sleeps when it exits,
# debugging symbols, inlining, checks of unsafe pointers (Coppice has none), and go vet (make lint runs it).
RACE_TEST := CGO_ENABLED=1 GORACE="atexit_sleep_ms=0 $$GORACE" $(GO_TEST) -race -vet=off -gcflags='all=-dwarf=false -l -d=checkptr=0'

# The slowest packages come first, so that none is left running alone at the end.
PACKAGES := ./engine ./cmd/coppice/internal/cli ./internal/tests/product ./internal/tests/integration ./internal/store/recovery/deadletter/... ./reaper ./...

# make test does not compile the tests of these packages. Most have too few quick tests to be worth linking twice, and make test
# covers internal/store through the public packages and internal/tests/integration. .ci/run runs the first list whole, and the
# others have targets of their own.
SLOW_PACKAGES := $(addprefix ./internal/tests/,compat compat/upgrade paging payments product ledger sqlinsert tenants consolebench warehousebench opsbench) ./internal/pglocal \
	./internal/store/... ./cmd/coppice/internal/cli/clustercmd ./cmd/coppice ./examples/... ./internal/demo/... ./internal/testutil/testdb
NOT_QUICK := $(SLOW_PACKAGES) $(addprefix ./internal/tests/,chaos citus clienttest conformance)
QUICK_PACKAGES = $$(go list -find $(PACKAGES) | grep -vxF "$$(go list -find $(NOT_QUICK))")

# The PostgreSQL versions and the test target of make test-versions.
VERSIONS ?= 14 15 16 17 18
SUITE ?= test

# What make bench-page reads, relative to bench/: one or more results files.
RESULTS ?= out/results.json

# The console's source, tools and browser tests: a module of its own, so that users do not depend on them.
WEB := admin/console/web
WEB_PACKAGES := $(WEB)/node_modules/.package-lock.json

# The tools of the clients. Python's are installed into TOOLS, and again when their script changes.
# PYTHON is the interpreter that runs the client's tests.
export RUFF_VERSION := 0.16.9
export MYPY_VERSION := 2.3.0
PYTHON_TOOLS := $(TOOLS)/python-ruff$(RUFF_VERSION)-mypy$(MYPY_VERSION)-$(firstword $(shell cksum .ci/python-tools))
PYTHON ?= $(PYTHON_TOOLS)/bin/python
TYPESCRIPT := clients/typescript
TYPESCRIPT_BUILD := $(TYPESCRIPT)/test/build/built
CLIENT_TOOLS := $(PYTHON_TOOLS)/installed $(TYPESCRIPT)/node_modules/.package-lock.json

PGBOUNCER ?= $(shell command -v pgbouncer || echo /usr/sbin/pgbouncer)

.DEFAULT_GOAL := help

help: ## list these targets
	@awk -F ':.*## ' '/^[a-z-]+:.*## / { printf "%-14s %s\n", $$1, $$2 }' $(MAKEFILE_LIST)

# With an empty build cache, half of the time is compilation, which is faster without cgo, debugging symbols and inlining, and with
# fewer garbage collections. Tests that run the go command inherit these settings.
test test-plain: export GOFLAGS := $(shell go env GOFLAGS) '-gcflags=all=-dwarf=false -l'
test test-plain: export CGO_ENABLED := 0
test test-plain test-full test-conformance console-test clients-test readme-check vet lint: export GOGC ?= 400
test test-plain test-full: export COPPICE_CACHE_DIR ?= $(shell .ci/database-folder)
test test-plain: PARALLEL = 3
test: ## run the tests against a real PostgreSQL, except the slow ones
	@COPPICE_SEED=$(SEED) $(GO_TEST) -short -vet=off -timeout 15m -p $(PARALLEL) -parallel $(TESTS) \
		$(QUICK_PACKAGES)

test-plain: ## run the tests, including the slow ones; PACKAGES and RUN select some
	COPPICE_SEED=$(SEED) $(GO_TEST) -vet=off -timeout 60m -p $(PARALLEL) -parallel $(TESTS) -run '$(RUN)' $(PACKAGES)

test-ledger: SEEDS := 20
test-ledger: ## play SEEDS random scenarios of pipelines, from the seed FIRST if given; or replay the file SCRIPT
	COPPICE_SEED=$(FIRST) COPPICE_LEDGER_SEEDS=$(SEEDS) COPPICE_LEDGER_SCRIPT='$(abspath $(SCRIPT))' \
		$(GO_TEST) -vet=off -count 1 -v -timeout 0 -parallel $(TESTS) -run $(if $(SCRIPT),TestSavedScripts,TestNewSeeds) ./internal/tests/ledger

# On two cores, the command's tests alone take an hour.
test-full: ## the same under the race detector
	COPPICE_SEED=$(SEED) $(RACE_TEST) -timeout 3h -p $(PARALLEL) -parallel $(TESTS) -run '$(RUN)' $(PACKAGES)

list-packages: ## print the folders with tests among PACKAGES, or among the variable that LIST names
	@go list -find -f '{{if or .TestGoFiles .XTestGoFiles}}{{.ImportPath}}{{end}}' $($(or $(LIST),PACKAGES)) | sed "s|^$$(go list -m)|.|"

check-all: ## run .ci/run, then the long checks; STEPS names some (see .ci/run --list all), and CONTINUE=1 leaves out those that have passed
	.ci/run $(if $(CONTINUE),--continue) $(or $(STEPS),all)

# Its scenarios mostly wait for other processes, so eight run in parallel on two cores.
test-conformance: build $(TYPESCRIPT_BUILD) ## run the same scenarios in every language, and kill each kind of worker; needs npm and python3
	COPPICE_CONFORMANCE=$(CURDIR)/bin/coppice $(GO_TEST) -count 1 -vet=off -timeout 15m -parallel 8 -run '$(RUN)' ./internal/tests/conformance

test-migration-tools: ## run the files of coppice migrate files in golang-migrate and goose
	go test -C internal/tests/migrationtools -vet=off -run '$(RUN)' .

cover: ## run the tests and print the coverage of each package
	go test -timeout 20m -p $(PARALLEL) -coverpkg=./... -coverprofile=coverage.out ./...
	go tool cover -func=coverage.out | tail -1

# Chaos tests mostly wait, so four run in parallel on two cores.
chaos: ## inject faults into workers, the network and the server: under five minutes; RUN selects one test
	COPPICE_ALL=1 COPPICE_CHAOS=1 COPPICE_PGBOUNCER=$$(command -v $(PGBOUNCER)) go test -count 1 -v -timeout 15m -parallel 4 -run '$(RUN)' ./internal/tests/chaos

test-cluster: ## fail over a Patroni cluster under load, in network namespaces: four minutes; needs root, patroni and etcd
	COPPICE_CLUSTER=1 go test -count 1 -v -vet=off -timeout 15m -run TestWorkContinuesOnAPatroniCluster ./internal/tests/chaos

test-citus: ## run the cluster tests on real Citus; needs npm, and COPPICE_CITUS_BIN: the folder of its PostgreSQL programs
ifdef COPPICE_CITUS_BIN
	$(MAKE) --no-print-directory build $(CLIENT_TOOLS) $(TYPESCRIPT_BUILD)
	COPPICE_ALL=1 COPPICE_CLIENTS_PYTHON=$(PYTHON) go test -count 1 -v -vet=off -timeout 30m -p 1 -parallel 2 -run '^TestCluster' \
		$$(git grep --untracked -l testutil/testcluster -- '*_test.go' ':!$(WEB)' | sed 's|^|./|; s|/[^/]*$$||' | sort -u)
else
	@echo "SKIPPED: COPPICE_CITUS_BIN is not set, so Citus itself is not tested; make check-all runs these tests on plain servers"
endif

soak: export COPPICE_ALL := 1
soak: $(WEB_PACKAGES) ## run the largest tests (a million jobs, ten million dead letters, a 30-minute outage) and repeat the races: hours
	COPPICE_MODEL_STEPS=1000000 go test -count 1 -timeout 90m -run 'TestStoreMatchesModel' ./internal/tests/integration
	COPPICE_SCENARIOS=1500 go test -count 1 -timeout 90m -skip 'TestPipelinesOnWorkers|TestEveryPeriod' ./internal/tests/product
	COPPICE_SCENARIOS=300 go test -count 1 -timeout 90m -run TestPipelinesOnWorkers ./internal/tests/product
	$(MAKE) test-ledger SEEDS=300
	COPPICE_SCENARIOS=300 go test -count 1 -timeout 90m -run TestEveryPeriod ./internal/tests/product
	COPPICE_MILLION=1 go test -count 1 -v -timeout 60m -p 1 -run 'TestAMillion' ./internal/store/... ./internal/tests/integration ./store ./engine
	COPPICE_DEAD_ROWS=10000000 go test -count 1 -v -timeout 90m -run 'TestTenMillionDeadLetters' ./internal/store/recovery/deadletter
	cd $(WEB) && COPPICE_CONSOLE_CHILDREN=1000000 go test -count 1 -v -timeout 30m -run 'TestConsole/a_large_tree' ./browser
	COPPICE_OUTAGE=30m go test -count 1 -v -timeout 60m -run 'TestALongOutage' ./internal/tests/chaos
	COPPICE_INTERLEAVE=all go test -count 1 -timeout 90m -run 'TestARestoreStoppedBefore|TestARestoreRunsInto' ./internal/store/recovery/deadletter
	COPPICE_INTERLEAVE=all go test -race -count 10 -timeout 90m -p 1 -run 'Race|Racing|Pair|Groups|Limits|Many|Model' ./internal/store/... ./internal/tests/integration ./store ./engine

fuzz: ## run each fuzz target for SECONDS_EACH (20) seconds: five minutes
	.ci/fuzz

model: ## check the formal model of the protocol and its mutants: four minutes; needs spin
	docs/model/check

bench: ## compare Coppice with other job systems: over an hour; BENCH="--peer coppice,river" selects peers
	cd bench && go build -o out/ . && out/bench run --json out/results.json --svg out $(BENCH)

bench-short: ## check the benchmarks at small sizes: a few minutes
	cd bench && go build -o out/ . && out/bench run --short $(BENCH)

bench-clients: ## compare the Python and TypeScript workers with Celery and BullMQ: under ten minutes
	$(MAKE) bench BENCH="--workload clients,cores,memory --peer coppice,celery,bullmq $(BENCH)"

bench-costs: ## measure what each option costs: 20 to 45 minutes; BENCH="limit tx" selects cases
	cd bench && go build -o out/ . && out/bench costs --json out/results.json $(BENCH)

bench-footprint: ## compare what Coppice and River add to an application: upgraded modules, memory at startup and binary size
	cd bench && go run . footprint $(BENCH)

bench-page: ## write the results of make bench into bench/RESULTS.md, docs/reference/performance.md and the README; RESULTS names other files
	cd bench && go run . page $(RESULTS)

bench-warehouse: ## run nights of pipelines that need each other, generated or from the file WAREHOUSE: 20 minutes; needs Linux
	COPPICE_ALL=1 COPPICE_WAREHOUSE=$(abspath $(WAREHOUSE)) COPPICE_WAREHOUSE_SIZE=157 \
		go test -count 1 -v -timeout 90m -run '$(RUN)' ./internal/tests/warehousebench

bench-console: ## time the console's pages at ROWS (ten million), and drains beside 50 consoles: 20 minutes and 15 GB of disk
	COPPICE_ALL=1 COPPICE_CONSOLE_ROWS=$(or $(ROWS),10000000) COPPICE_CONSOLE_SCHEDULES=1000 go test -count 1 -v -timeout 90m ./internal/tests/consolebench

# A version manager's wrapper of python3 would count as the client's time.
bench-operations: $(TYPESCRIPT_BUILD) ## measure the CPU time of every operation at ITEMS (2000) and a tenth of that: 5 to 20 minutes; RUN selects cases; needs Linux, npm and python3
	COPPICE_ALL=1 COPPICE_OPERATIONS_ITEMS=$(or $(ITEMS),2000) COPPICE_OPERATIONS_UNRELATED=$(or $(UNRELATED),50000) \
		COPPICE_CLIENTS_PYTHON=$$(python3 -c 'import sys; print(sys.executable)') \
		go test -count 1 -v -vet=off -timeout 90m -run 'TestOperations/$(RUN)' ./internal/tests/opsbench

bench-citus: ## measure the CPU time per job with one, two and three nodes: a minute; needs COPPICE_CITUS_BIN and Linux
	COPPICE_ALL=1 go test -v -run '^$$' -bench CPUPerJob -benchtime 45x ./internal/tests/citus

bench-go: ## run the Go benchmarks of single functions, with allocations
	go test -run '^$$' -bench . -benchmem -timeout 30m -p 1 ./...

test-versions: ## run make test, or SUITE, on each PostgreSQL in VERSIONS, such as "14.5 18"; micromamba installs missing ones
	@set -e; for version in $(VERSIONS); do \
		bin=$$(.ci/postgres $$version); \
		echo "=== PostgreSQL $$version: $$bin"; \
		PATH="$$bin:$$PATH" COPPICE_POSTGRES=$${version%%.*} $(MAKE) --no-print-directory $(SUITE); \
	done

test-pgbouncer: ## run the core tests behind PgBouncer in transaction mode; PGBOUNCER names the program
	COPPICE_PGBOUNCER=$(PGBOUNCER) $(RACE_TEST) -run BehindPgBouncer -count 1 -timeout 5m ./engine ./cmd/coppice/internal/cli

# The commands start Python over 300 times, and the wrapper of a version manager such as pyenv costs more than the programs do.
readme-check: $(PYTHON_TOOLS)/installed ## run the commands that the README and the tutorials show
	PATH="$(PYTHON_TOOLS)/bin:$$PATH" COPPICE_README_CHECK=1 go test -run 'TestReadmeCommandsRun|TestTutorials' -parallel 4 -count 1 -v -vet=off -timeout 30m ./internal/tests/repocheck

test-memory: ## check the peak memory of coppice serve at and past its limits; Linux only, without the race detector
	COPPICE_ALL=1 go test -run '^TestServeMemory' -count 1 -v -vet=off -timeout 30m ./cmd/coppice/internal/cli

deploy-check: ## check examples/deploy: the image's files, the Compose file and the Kubernetes manifests
	COPPICE_DEPLOY_CHECK=1 go test -run '^TestDeploy' -count 1 -vet=off -timeout 10m ./internal/tests/repocheck

test-containers: $(COMPOSE) ## start, reload, upgrade and reboot the Compose file under Podman; needs root, mmdebstrap, podman and micromamba
	PATH="$(dir $(COMPOSE)):$$PATH" COPPICE_CONTAINERS=1 TOOLS=$(TOOLS) go test -run '^TestCompose' -count 1 -v -vet=off -timeout 30m ./internal/tests/deploy

test-systemd: $(NFPM) ## install, reload, upgrade and reboot the Debian package under systemd; needs root, mmdebstrap and systemd-container
	COPPICE_SYSTEMD=1 TOOLS=$(TOOLS) go test -run '^TestSystemd' -count 1 -v -vet=off -timeout 30m ./internal/tests/deploy

console: $(WEB_PACKAGES) ## rebuild the console's committed bundle from its source; needs npm
	cd $(WEB) && go run ./bundle

console-lint: $(WEB_PACKAGES) ## check the console's types against the OpenAPI document, and run ESLint, Oxlint and Prettier
	cd $(WEB) && npm run --silent types && npm run --silent lint

console-test: $(WEB_PACKAGES) ## check that the bundle matches its source, and test the console in Chromium
	cd $(WEB) && $(GO_TEST) -count 1 -vet=off -timeout 45m -run '$(RUN)' ./...

clients-lint: $(CLIENT_TOOLS) $(TYPESCRIPT_BUILD) ## run ruff on all Python, and mypy, tsc, ESLint, Oxlint and Prettier on the clients; needs npm
	$(PYTHON_TOOLS)/bin/ruff check --no-cache .
	$(PYTHON_TOOLS)/bin/ruff format --no-cache --check .
	$(PYTHON_TOOLS)/bin/ruff analyze graph --preview --type-checking-imports clients/python/src | $(PYTHON) .ci/python-cycles.py
	$(PYTHON_TOOLS)/bin/mypy --strict --cache-dir $(PYTHON_TOOLS)/cache clients/python/src clients/python/examples \
		clients/python/tests/conformance.py
	cd $(TYPESCRIPT) && npm run --silent --ignore-scripts lint

clients-test: build $(CLIENT_TOOLS) $(TYPESCRIPT_BUILD) ## run the tests of the Python and TypeScript clients; needs npm
	COPPICE_CLIENTS_PYTHON=$(PYTHON) $(GO_TEST) -count 1 -vet=off -timeout 30m -parallel 4 -run '$(RUN)' ./internal/tests/clienttest
	COPPICE_CLIENTS_PYTHON=$(PYTHON) $(GO_TEST) -count 1 -vet=off -run TestReleasedClientsAreKept ./internal/tests/compat

# Each generated file has a test that it is current, which rewrites it if UPDATE_DOCS is set.
generate: console ## rewrite all generated files: the command reference, OpenAPI document, schemas, SQL files and console; needs npm
	UPDATE_DOCS=1 go test -count 1 -vet=off -p 1 -run '(Is|Are)Current$$|^TestGoldenSQL' \
		$$(git grep --untracked -lE '"UPDATE_DOCS"|^func TestGoldenSQL' -- '*_test.go' | sed 's|^|./|; s|/[^/]*$$||' | sort -u)

release: $(PYTHON_TOOLS)/installed $(NFPM) ## build the last commit's binaries, Debian and client packages, and checksums into dist/; see docs/internals/releasing.md
	PYTHON=$(PYTHON) .ci/release $(VERSION)

deb: $(NFPM) ## build only the Debian package, from this folder into dist/; ARCH=arm64 or amd64 names another machine's architecture
	CGO_ENABLED=0 go build -trimpath -ldflags='-s -w' -o bin/ ./cmd/coppice
	CGO_ENABLED=0 GOOS=linux GOARCH=$(ARCH) go build -trimpath -ldflags='-s -w' -o bin/linux/ ./cmd/coppice
	mkdir -p dist && rm -f dist/coppice_*.deb
	NATIVE=bin/coppice .ci/deb bin/linux/coppice "$$(sed -n 's/^version = "\(.*\)"/\1/p' clients/python/pyproject.toml)+$$(date -u +%Y%m%d%H%M%S)" dist

vulncheck: ## check the dependencies against the Go vulnerability database; needs the network
	go run golang.org/x/vuln/cmd/govulncheck@v1.11.0 ./...

build: ## build the coppice command into bin/
	go build -o bin/ ./cmd/...

fmt: $(GOLANGCI) ## format the code
	$(GOLANGCI) fmt

vet: ## run go vet for Windows and macOS; make lint runs it for this system
	GOOS=windows go vet ./...
	GOOS=darwin go vet ./...

lint: $(GOLANGCI) ## run the linters of .golangci.yml
	$(GOLANGCI) run ./... ./cmd/coppice/testdata/inprocess
	cd bench && $(GOLANGCI) run ./...
	cd internal/tests/migrationtools && $(GOLANGCI) run ./...
	cd $(WEB) && $(GOLANGCI) run ./...

clean: ## remove what the other targets built
	rm -rf bin dist coverage.out bench/out bench/peers/node/node_modules $(WEB)/node_modules $(addprefix $(TYPESCRIPT)/,node_modules dist test/build)

$(WEB_PACKAGES): $(WEB)/package-lock.json
	cd $(WEB) && npm ci --ignore-scripts

$(TYPESCRIPT)/node_modules/.package-lock.json: $(TYPESCRIPT)/package-lock.json
	cd $(TYPESCRIPT) && npm ci --ignore-scripts

# The client and its tests are compiled once for all targets. --ignore-scripts keeps npm from compiling them again before it lints.
$(TYPESCRIPT_BUILD): $(TYPESCRIPT)/node_modules/.package-lock.json $(wildcard $(addprefix $(TYPESCRIPT)/,*.json src src/* test/*.* examples/*))
	cd $(TYPESCRIPT) && npm run --silent build
	touch $@

$(PYTHON_TOOLS)/installed:
	.ci/python-tools $(PYTHON_TOOLS)

$(GOLANGCI):
	GOBIN=$(TOOLS) go install github.com/golangci/golangci-lint/v2/cmd/golangci-lint@$(GOLANGCI_VERSION)
	mv $(TOOLS)/golangci-lint $@

# Debian's Compose is too old for the example.
$(COMPOSE):
	micromamba create --quiet --yes --prefix $(TOOLS)/compose-$(COMPOSE_VERSION) --override-channels --channel conda-forge docker-compose=$(COMPOSE_VERSION)

$(NFPM):
	GOBIN=$(TOOLS) go install github.com/goreleaser/nfpm/v2/cmd/nfpm@$(NFPM_VERSION)
	mv $(TOOLS)/nfpm $@

.PHONY: help list-packages test test-plain test-ledger test-full check-all test-conformance test-migration-tools test-versions test-pgbouncer test-cluster test-citus bench-citus cover chaos soak fuzz model bench bench-short bench-clients bench-costs bench-footprint bench-page bench-warehouse bench-console bench-operations bench-go readme-check test-memory deploy-check test-containers console console-lint console-test clients-lint clients-test test-systemd generate release deb vulncheck build fmt vet lint clean
