# The test tiers, included by the Makefile. gateway/test/README.md describes them.
# They need Go and, once, root on Debian for scripts/deps.

export SLUICE_TOOLS ?= $(CURDIR)/.tools
# The sbin directories hold ip, nft and conntrack.
export PATH := $(SLUICE_TOOLS)/bin:$(PATH):/usr/sbin:/sbin
# A test whose privilege or tool is missing fails, where plain go test skips it.
export SLUICE_REQUIRE_ALL := 1
export GORACE ?= atexit_sleep_ms=0

.PHONY: test test-long test-release bench lint test-race test-unit test-sim test-e2e long-e2e long-control long-race \
	test-mutants release-full soak test-platforms bench-cost paired bench-turn fuzz fuzz-short cover foreign workflows vulnerabilities deps testsum

# Packages. PKG narrows every list.

PKG ?= $(if $(SUITE),./gateway/test/e2e/$(SUITE),./...)
ALL_TAGS := e2e,long,bench
PACKAGES = $(subst $(shell go list -m),.,$(shell go list -e -find -tags=$(ALL_TAGS) $(PKG)))
UNTAGGED = $(subst $(shell go list -m),.,$(shell go list -e -f '{{if or .TestGoFiles .XTestGoFiles}}{{.ImportPath}}{{end}}' $(PKG)))
# packages_with returns the packages that have a Go file with a line that matches a pattern.
packages_with = $(filter $(patsubst %/,%,$(dir $(shell grep -rlE --include='*.go' --exclude-dir='.?*' '$(1)' .))),$(PACKAGES))

# Tests of whole nodes, and tools. make test runs them without the race detector.
TOOLS := ./gateway/test/% ./internal/test/% ./gateway/cli ./internal/bench ./internal/bench/% ./conformance ./conformance/% ./scripts/%
# Their tests with the tag e2e are bound by the CPU, so they run apart from those in real time.
SIMULATED := ./gateway/test/integration/% ./gateway/test/simulation ./gateway/test/fidelity ./gateway/test/accidents ./cluster ./internal/rtc/egress/adapt
# Their tests with the tag e2e are in other processes, where the race detector sees nothing.
EXTERNAL := ./gateway/test/e2e/% ./gateway/test/doctest ./gateway/test/greedy ./gateway/test/platforms ./conformance/mutant \
	./deploy ./deploy/% ./recording ./scripts/% ./web
SIZED = $(call packages_with,testwait\.Size)
# They have tests with the tag long that need no e2e.
LONG_ONLY = $(call packages_with,^//go:build long)

# Stages. scripts/testsum runs them, and adds the options -only-tag and -only-prefix.

# gotest returns the command for some flags and packages, or nothing if there are no packages.
gotest = $(if $(2),go test $(2) -vet=off -count=1 $(1) $(if $(RUN),-run=$(RUN)) $(TESTFLAGS))
# Exempt no package with -race=false: the detector misses its allocations, and reports reused memory as a race.
# -cpu=1: packages already run side by side, and the detector needs no parallelism to find a race.
RACE := -race -cpu=1 -parallel=4
# At the full size, a thousand handshakes leave no CPU time for a second package.
RACE_SIZE = $(if $(SLUICE_LONG),-p=1 -timeout=60m,-timeout=15m)
RACE_PKG = $(filter-out $(TOOLS),$(filter $(if $(SLUICE_LONG),$(SIZED),%),$(UNTAGGED)))
LATE_RACE_PKG = $(filter-out $(EXTERNAL),$(filter $(TOOLS) $(LONG_ONLY) $(call packages_with,^//go:build e2e),$(PACKAGES)))
CHECKS := lint

stage.lint = make $(CHECKS)
stage.test-race = $(call gotest,$(RACE) $(RACE_SIZE),$(RACE_PKG))
# SKIPPED names a file from testsum -skipped, of a go test ./... that has run the other tests.
stage.test-unit = $(call gotest,,$(if $(SKIPPED),$(filter -run=% $(addprefix $(shell go list -m),$(TOOLS:.%=%)),$(file <$(SKIPPED))),$(filter $(TOOLS),$(UNTAGGED))))
stage.test-sim = $(call gotest,-tags=e2e -only-tag=e2e -timeout=15m,$(filter $(SIMULATED),$(PACKAGES)))
stage.test-e2e = $(call gotest,-tags=e2e -only-tag=e2e -p=2 -timeout=15m,$(filter-out $(SIMULATED),$(PACKAGES)))
# These tests wait for events, so two packages run at a time. Those with a control run alone.
stage.long-e2e = SLUICE_LONG=1 $(call gotest,-tags=e2e$(comma)long -only-tag=long -skip=^Test(E2EControl|E2ESoak|Screenshots) -p=2 -timeout=30m,$(filter-out ./gateway/test/platforms ./conformance/mutant,$(PACKAGES)))
stage.test-mutants = $(call gotest,-tags=e2e$(comma)long -run=^TestE2E -skip=^TestE2ESoak -timeout=30m,./conformance/mutant)
stage.long-control = SLUICE_LONG=1 $(call gotest,-tags=e2e$(comma)long -only-tag=long -only-prefix=TestE2EControl -p=1 -timeout=30m,$(PKG))
stage.long-race = $(call gotest,$(RACE) -tags=e2e$(comma)long -skip=^TestE2E -timeout=60m,$(LATE_RACE_PKG))
stage.release-full = SLUICE_LONG=1 $(call gotest,-tags=e2e -p=1 -timeout=120m,$(SIZED))
stage.soak = SLUICE_LONG=1 $(call gotest,-tags=e2e$(comma)long -only-tag=long -only-prefix=TestE2ESoak -p=1 -timeout=120m,$(PKG))
stage.test-platforms = $(call gotest,-tags=e2e$(comma)long -timeout=45m,$(filter ./gateway/test/platforms,$(PACKAGES)))
stage.bench-cost = SLUICE_LONG=1 $(call gotest,-tags=$(ALL_TAGS) -only-tag=bench -skip=^TestBesideCoturn -p=1 -timeout=60m,$(PKG))

comma := ,
IS_NARROWED = $(RUN)$(filter-out ./...,$(PKG))
TESTSUM = .tools/testsum '-figures=^TestE2E|Figures$$' $(if $(RECORD),-record=$(RECORD)) $(if $(IS_NARROWED),-allow-empty)
stages = -- $(foreach name,$(1),'$(name): $(stage.$(name))')

##@ Tests; PKG, RUN and TESTFLAGS narrow them, and RECORD=file keeps each test's times

test: deps testsum ## lint, the race detector, simulations and real clients; this is CI
	@$(TESTSUM) $(call stages,lint test-race test-unit test-sim test-e2e)

test-long: deps testsum ## the long end-to-end tests; SUITE=calls runs all tests of one folder of gateway/test/e2e
	@$(TESTSUM) $(call stages,$(if $(SUITE),test-e2e) long-e2e long-control long-race)

test-release: CHECKS := foreign workflows
test-release: export SLUICE_LONG := 1
test-release: deps testsum ## full sizes and new seeds, soaks, fuzzing and other systems
	@$(TESTSUM) -fuzz=$(FUZZTIME) $(call stages,lint test-platforms release-full test-race soak)

bench: ## benchmarks, paired load and cost ratios; BASE=commit only compares benchmarks with it (BENCH, COUNT, BENCHTIME, PAIRED)
	scripts/bench $(BASE)
	$(if $(BASE),,$(MAKE) -k paired bench-cost)

##@ Their stages

# Packages with files that ALL_TAGS excludes.
NEGATED = $(sort $(dir $(shell grep -rlE --include='*.go' --exclude-dir='.?*' '^//go:build.*!(e2e|long)' .)))

lint: deps ## Go and JavaScript linters, formatting and types
	golangci-lint run --build-tags=$(ALL_TAGS) ./...
	$(if $(NEGATED),golangci-lint run --disable=unused $(NEGATED))
	go vet -tags=long $(LONG_ONLY)
	cd scripts/distbuild && golangci-lint run
	cd web && npm run --silent lint

test-race: ## untagged tests of the product, with the race detector; SLUICE_LONG=1 for their full sizes
test-unit: ## untagged tests of whole nodes and of tools
test-sim: ## the other simulations and integration tests
test-e2e: ## real clients, commands and floods
long-e2e: ## tests with the tag long, including the packages and the chart
long-control: ## tests that compare with a control, alone
long-race: ## the race detector for whole nodes, tools and slow tests
test-mutants: ## the conformance suite against faulty servers; run it when conformance changes
release-full: ## tests of make test at their full sizes, with new seeds
soak: ## tests that run for many minutes
test-platforms: ## the Windows and arm64 builds, WebKit and Caddy
bench-cost: ## costs and delays with real clients

test-race test-unit test-sim test-e2e long-e2e long-control long-race test-mutants release-full soak test-platforms bench-cost: deps testsum
	@$(TESTSUM) $(call stages,$@)

test-long long-e2e: deps-players deps-datachannel $(if $(filter ./... ./deploy ./deploy/...,$(PKG)),deps-chart) deps-dist
test-long long-e2e long-race: deps-shells
test-long test-release long-e2e long-control soak bench-cost: deps-firefox
test-release test-platforms: deps-platforms
bench-cost: deps-mediamtx

##@ Other checks

paired: ## Sluice under load, beside a naive forwarder and the last release; PAIRED="-full -out DIR" runs all scenarios with long windows
	go run ./internal/bench/paired -check $(PAIRED)

bench-turn: deps-coturn ## the cost of relaying a packet with TURN, compared with coturn
	go test -tags=$(ALL_TAGS) -count=1 -v -run=^TestBesideCoturn ./turnsrv

# make fuzz gives ten minutes each to the parsers of network input and to RTP rewriting.
FUZZ_LONG := ^Fuzz(Offer|Answer|Fragment|Receive|Check|LikePion|Feedback|Inbound|Track|ParseRTP|Numbering|Header|Rewrite|Token|Claims|PacketConn|Targets|Decode|ProxyHeader|Frames|Headers|Handshake|AMF|Chunks|Tags|Responses|Datagram|Demuxer|Tables|Audio|Depacketizer|Request|Pull)$$=10m
FUZZTIME ?= 10s

fuzz-short: testsum ## every fuzz target for FUZZTIME
	$(TESTSUM) -fuzz=$(FUZZTIME)

fuzz: testsum ## every fuzz target for one or ten minutes
	$(TESTSUM) -fuzz=60s '-fuzz-for=$(FUZZ_LONG)'

cover: ## coverage of the untagged tests
	go test -coverprofile=cover.out -coverpkg=./... ./...
	go tool cover -func=cover.out | tail -1

FOREIGN ?= darwin windows

foreign: ## go vet for macOS and Windows, which takes minutes for each
	for os in $(FOREIGN); do echo "GOOS=$$os go vet ./..."; GOOS=$$os CGO_ENABLED=0 go vet -tags=long ./...; done

workflows: deps-actionlint ## check the GitHub workflows
	PATH=$(SLUICE_TOOLS)/actionlint/bin:$$PATH actionlint .github/workflows/*.yml

vulnerabilities: ## look for known vulnerabilities in Go and the modules; needs the internet
	go run golang.org/x/vuln/cmd/govulncheck@v1.11.0 .

deps: ## install the programs that the tests and linters need
	scripts/deps
	$(MAKE) hlsjs

deps-%:
	scripts/deps $*

testsum: # built, because go run prints an extra line when a test fails
	go build -o .tools/testsum ./scripts/testsum
