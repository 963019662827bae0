# `make test` needs Go and, once, root on Debian for scripts/deps.
# CONTRIBUTING.md describes the test tiers and their build tags.

SHELL := /bin/bash
.SHELLFLAGS := -euo pipefail -c
.DEFAULT_GOAL := build
MAKEFLAGS += --no-print-directory

export SLUICE_TOOLS ?= $(CURDIR)/.tools
# The sbin directories hold ip, nft and conntrack.
export PATH := $(SLUICE_TOOLS)/bin:$(PATH):/usr/sbin:/sbin
# A test whose privilege or tool is missing fails, where plain go test skips it.
export SLUICE_REQUIRE_ALL := 1
# With -trimpath, all clones share the build cache.
export GOFLAGS := $(shell go env GOFLAGS) -trimpath

PREFIX ?= /usr/local
DEST = $(DESTDIR)$(PREFIX)
PKG ?= ./...
# Other operating systems, for which all code and all tests must compile.
FOREIGN ?= darwin windows
ALL_TAGS := e2e,long,control,soak,bench,chart,coturn,shots,platforms
# Packages with files that ALL_TAGS excludes.
NEGATED = $(sort $(dir $(shell grep -rlE --include='*.go' --exclude-dir='.?*' '^//go:build.*!(e2e|long)' .)))
# make fuzz gives ten minutes each to the parsers of network input and to RTP rewriting.
FUZZ_LONG := ^Fuzz(Offer|Answer|Fragment|Receive|Check|LikePion|Feedback|Inbound|Track|ParseRTP|Numbering|Header|Rewrite|Token|Claims|PacketConn|Targets|Decode|ProxyHeader|Frames|Headers|Handshake|AMF|Chunks|Tags|Responses|Datagram|Demuxer|Tables|Audio|Depacketizer|Request|Pull)$$=10m
FUZZTIME ?= 10s

# The stages. -only-tag is an option of scripts/testsum.
GOTEST = go test -vet=off -count=1 $(if $(RUN),-run=$(RUN)) $(TESTFLAGS)
# The race detector multiplies the cost of these and has little to find in them: codecs,
# simulations, test tools, and tables of sequential requests. long-race covers them.
PLAIN_PKG := ./conformance ./internal/cli . ./auth ./bench ./bench/naive ./bench/paired ./conformance/mutant ./deploy ./egress/adapt ./internal/test/accidents ./internal/test/compat ./internal/test/doctest ./internal/test/fidelity ./internal/test/greedy \
	./internal/test/integration/api ./recording/finisher ./recording/frames ./recording/matroska ./recording/mp4 ./scripts/testsum ./sfu/bitstream ./web
# The slowest packages start first.
RACE_PKG = $(if $(filter ./...,$(PKG)),./cluster ./session $(filter-out $(PLAIN_PKG),$(subst $(shell go list -m),.,$(shell go list ./...))),$(PKG))
# Instrumented password hashing takes seconds. Do not exempt libraries that use sync: that causes false reports.
RACE := -race -gcflags=golang.org/x/crypto/argon2=-race=false
export GORACE ?= atexit_sleep_ms=0
stage.vet = make vet
stage.lint = make lint
stage.foreign = make foreign
# Most of these tests wait on sockets, so more of them run at once than there are cores.
# -cpu=1: two threads that fire timers of one synctest bubble corrupt the race detector (golang/go#78156).
# The detector needs no parallelism to find a race. long-race keeps all cores.
stage.test-race = $(GOTEST) $(RACE) -cpu=1 -p=3 -parallel=4 -timeout=15m $(RACE_PKG)
stage.test-plain = $(GOTEST) -p=3 -parallel=4 $(PLAIN_PKG)
# SKIPPED names a file from testsum -skipped, of a go test ./... that has run the other plain tests.
stage.test-skipped = $(GOTEST) -p=3 -parallel=4 $(file <$(SKIPPED))
PLAIN_STAGE = $(if $(SKIPPED),test-skipped,test-plain)
stage.test-smoke = $(GOTEST) -tags=e2e -only-tag=e2e -p=2 -timeout=15m $(PKG)
# The longest simulations, and the greedy callers, are not built with the race detector.
LONG_PLAIN_PKG := ./egress/adapt ./internal/test/simulation ./internal/test/greedy
stage.long-plain = $(GOTEST) -tags=long -only-tag=long -p=2 -timeout=30m $(LONG_PLAIN_PKG)
stage.long-race = $(GOTEST) -tags=long -only-tag=long $(RACE) -cpu=1 -p=3 -parallel=4 -timeout=30m $(PKG)
# These tests wait for events, so two packages run at a time. Those with a control run alone.
stage.long-e2e = $(GOTEST) -tags=e2e,long -only-tag=e2e,long -p=2 -timeout=30m $(PKG)
stage.long-control = $(GOTEST) -tags=e2e,long,control -only-tag=control -p=1 -timeout=30m $(PKG)
stage.chart = $(GOTEST) -tags=e2e,chart -only-tag=chart ./deploy
stage.suite = $(GOTEST) -tags=e2e,long,control -only-tag=e2e -p=1 -timeout=60m $(PKG)
# The release stages repeat the tests of make test at their full sizes.
stage.release-plain = $(GOTEST) -tags=long -p=1 -timeout=30m -skip=^TestSimulation$$ $(LONG_PLAIN_PKG)
stage.release-race = $(GOTEST) -tags=long $(RACE) -p=2 -timeout=60m -skip=^TestJoinBurst$$ $(PKG)
# A thousand handshakes with the race detector leave no CPU time for a second package.
stage.release-burst = $(GOTEST) -tags=long $(RACE) -run=^TestJoinBurst$$ ./session
stage.release-smoke = $(GOTEST) -tags=e2e -only-tag=e2e -p=2 -timeout=60m $(PKG)
# The e2e tag replaces the synthetic media in this package's tests by real codecs.
stage.release-recording = $(GOTEST) -tags=e2e -timeout=30m ./recording
stage.test-platforms = $(GOTEST) -tags=e2e,platforms -timeout=45m ./internal/test/platforms
stage.workflows = make workflows
stage.soak = $(GOTEST) -tags=e2e,long,control,soak -only-tag=soak -p=1 -timeout=120m $(PKG)
stage.bench-cost = $(GOTEST) -tags=e2e,long,control,bench -only-tag=bench -p=1 -timeout=45m $(PKG)
LONG_STAGES := long-e2e long-control long-plain long-race
RELEASE_STAGES := test-platforms release-smoke release-recording release-plain release-race release-burst soak

TESTSUM := .tools/testsum '-figures=^TestE2E|Figures$$' $(if $(RECORD),-record=$(RECORD))
stages = -- $(foreach name,$(1),'$(name): $(stage.$(name))')

.PHONY: build hlsjs install dist test test-long test-release test-race test-plain test-smoke $(LONG_STAGES) $(RELEASE_STAGES) suite chart bench-cost test-unit e2e testsum deps \
	vet foreign workflows lint fuzz fuzz-short cluster bench bench-turn paired cover

build: ## build the binary, with hls.js if npm can fetch it or HLSJS_TARBALL names it
	GOOS= GOARCH= go run ./scripts/hlsjs -optional
	CGO_ENABLED=0 go build -o sluice .

hlsjs: ## fetch hls.js into web/third_party, for the next build to embed
	GOOS= GOARCH= go run ./scripts/hlsjs

install: sluice ## install the binary that make built, its man page and completions (PREFIX, DESTDIR)
	install -d "$(DEST)"/{bin,share/{man/man1,bash-completion/completions,zsh/site-functions,fish/vendor_completions.d}}
	install -m 755 sluice "$(DEST)/bin/sluice"
	umask 022; ./sluice help --man >"$(DEST)/share/man/man1/sluice.1"
	umask 022; ./sluice completion bash >"$(DEST)/share/bash-completion/completions/sluice"
	umask 022; ./sluice completion zsh >"$(DEST)/share/zsh/site-functions/_sluice"
	umask 022; ./sluice completion fish >"$(DEST)/share/fish/vendor_completions.d/sluice.fish"

sluice: # not rebuilt by install, which usually runs as root and without Go
	$(MAKE) build

dist: ## archives, packages, an OCI image and checksums in dist/ (PLATFORMS, VERSION)
	scripts/dist

test: deps testsum ## static checks and deterministic tests; the last line has the totals
	@$(TESTSUM) $(call stages,vet lint test-race $(PLAIN_STAGE) test-smoke)

test-long: deps deps-chart deps-dist deps-firefox deps-players deps-shells testsum ## end-to-end suites, packages and chart; RECORD=file keeps each test's times
	@$(TESTSUM) $(call stages,chart $(LONG_STAGES))

test-release: deps deps-platforms deps-shells testsum ## soaks, fuzzing, other systems, and the tests of make test at their full sizes
	@$(TESTSUM) -fuzz=$(FUZZTIME) $(call stages,foreign workflows $(RELEASE_STAGES))

test-race test-plain test-smoke $(LONG_STAGES) $(RELEASE_STAGES) suite chart bench-cost: deps testsum ## one stage (PKG, RUN, TESTFLAGS)
	@$(TESTSUM) $(call stages,$@)

test-long test-release $(LONG_STAGES) $(RELEASE_STAGES) suite bench-cost: export SLUICE_LONG := 1
chart: deps-chart
test-platforms: deps-platforms
long-e2e suite: deps-dist deps-firefox deps-players
long-control bench-cost: deps-firefox
long-race release-race: deps-shells

e2e: ## one folder of internal/test/e2e (SUITE), or else all end-to-end tests
	$(MAKE) suite $(if $(SUITE),PKG=./internal/test/e2e/$(SUITE))

test-unit: testsum ## untagged tests without the race detector, cached
	@$(TESTSUM) -- 'test-unit: go test $(PKG)'

fuzz-short: testsum ## every fuzz target for FUZZTIME
	$(TESTSUM) -fuzz=$(FUZZTIME)

fuzz: testsum ## every fuzz target for one or ten minutes
	$(TESTSUM) -fuzz=60s '-fuzz-for=$(FUZZ_LONG)'

testsum: # built, because go run prints an extra line when a test fails
	go build -o .tools/testsum ./scripts/testsum

deps: ## install the programs that the tests and linters need
	scripts/deps
	$(MAKE) hlsjs

deps-%:
	scripts/deps $*

vet: ## checks that the long files compile without e2e; lint runs go vet with all tags
	go vet -tags=long ./...

foreign: ## go vet for other systems, which takes over a minute each
	for os in $(FOREIGN); do echo "GOOS=$$os go vet ./..."; GOOS=$$os CGO_ENABLED=0 go vet -tags=long ./...; done

workflows: deps-actionlint ## check the GitHub workflows
	PATH=$(SLUICE_TOOLS)/actionlint/bin:$$PATH actionlint .github/workflows/*.yml

lint: deps ## Go and JavaScript linters, formatting and types
	golangci-lint run --build-tags=$(ALL_TAGS) ./...
	$(if $(NEGATED),golangci-lint run --disable=unused $(NEGATED))
	cd scripts/distbuild && golangci-lint run
	cd web && npm run --silent lint

cluster: ## run a three-node cluster on this machine
	scripts/cluster

bench: ## benchmarks, paired load and cost ratios; BASE=commit only compares benchmarks with it (PKG, BENCH, COUNT, BENCHTIME, PAIRED)
	scripts/bench $(BASE)
	$(if $(BASE),,$(MAKE) -k paired bench-cost)

bench-turn: ## the cost of relaying a packet with TURN, compared with coturn
	scripts/deps coturn
	go test -tags=e2e,coturn -count=1 -v -run=^TestBesideCoturn ./turnsrv

paired: ## Sluice under load, beside a naive forwarder and the last release; PAIRED="-full -out DIR" runs all scenarios with long windows
	go run ./bench/paired -check $(PAIRED)

cover: ## coverage of the packages' own tests
	go test -coverprofile=cover.out -coverpkg=./... ./...
	go tool cover -func=cover.out | tail -1
