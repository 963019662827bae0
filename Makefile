# `make help` lists the targets. The tests' targets are in scripts/tests.mk.

SHELL := /bin/bash
.SHELLFLAGS := -euo pipefail -c
.DEFAULT_GOAL := build
MAKEFLAGS += --no-print-directory

# With -trimpath, all clones share the build cache.
export GOFLAGS := $(shell go env GOFLAGS) -trimpath

PREFIX ?= /usr/local
DEST = $(DESTDIR)$(PREFIX)

.PHONY: help build hlsjs docs install dist cluster

##@ Building and running

help: ## list the targets
	@awk -F ':.*## ' '/^##@ / { printf "\n%s\n", substr($$0, 5) } /^[a-z0-9-]+:.*## / { printf "  %-17s %s\n", $$1, $$2 }' $(MAKEFILE_LIST)

build: ## build the binary, with hls.js if npm can fetch it or HLSJS_TARBALL names it
	GOOS= GOARCH= go run ./scripts/hlsjs -optional
	CGO_ENABLED=0 go build -o sluice .

hlsjs: ## fetch hls.js into web/third_party, for the next build to embed
	GOOS= GOARCH= go run ./scripts/hlsjs

docs: ## generate the reference pages from the code and openapi.yaml
	go test -tags=e2e ./gateway ./gateway/cli ./gateway/test/integration/api ./deploy/monitoring \
		-run '^(TestDocsAreGenerated|TestMetrics|Test(API|Alerts|Causes|Commands|Events|Rooms)Reference)$$' -update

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

cluster: ## run a three-node cluster on this machine
	scripts/cluster

include scripts/tests.mk
