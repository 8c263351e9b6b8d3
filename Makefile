# Tripod. `make help` explains every target.
SHELL := /bin/bash
.DEFAULT_GOAL := help
# The check of the machine must come first, and Go uses all cores by itself.
.NOTPARALLEL:
export GO ?= go
ROUNDS ?= 1
# One configuration for programs, tests and lint, so that Kubernetes is compiled once. Debugging
# information makes that slower; stack traces and profiles do not need it.
export CGO_ENABLED := 0
export GOFLAGS := -trimpath -buildvcs=false -gcflags=all=-dwarf=false

CONTROLLER_GEN := $(GO) run sigs.k8s.io/controller-tools/cmd/controller-gen@v0.23.0
GOVULNCHECK_VERSION := v1.11.0
GOLANGCI_LINT_VERSION := v2.16.0
GOLANGCI_LINT := bin/golangci-lint-$(GOLANGCI_LINT_VERSION)

# The lab and the tests take their programs from the toolbox: pinned Debian packages, unpacked into a cache.
SETS = lab
AS_ROOT := test/host/as-root.sh
IN_TOOLBOX = $(AS_ROOT) bin/toolbox run $(SETS)
MULTIKIND := $(AS_ROOT) bin/multikind
# make lint runs vet. Here it would analyze all of Kubernetes again on a new machine.
# make qualify passes -json in TEST_FLAGS, so every test target must use one of these two commands.
GO_TEST = $(IN_TOOLBOX) go test -vet=off $(TEST_FLAGS)
HOST_TEST = $(GO) test -vet=off $(TEST_FLAGS)

# The next release. Other builds are called by their commit.
RELEASE_VERSION ?= 0.1.0
PLATFORMS ?= linux/amd64 linux/arm64 darwin/amd64 darwin/arm64
OUT ?= _release/$(RELEASE_VERSION)
NATIVE = $(shell $(GO) env GOOS)/$(shell $(GO) env GOARCH)
CROSS_linux/amd64 := gcc-x86-64-linux-gnu libc6-dev-amd64-cross
CROSS_linux/arm64 := gcc-aarch64-linux-gnu libc6-dev-arm64-cross
RELEASE_PACKAGES = gcc libc6-dev rpm pigz openssl ca-certificates $(foreach p,$(filter-out $(NATIVE),$(PLATFORMS)),$(CROSS_$(p)))

# A Kubernetes built from its module does not know its version.
KUBERNETES_VERSION := v1.36.8
VERSION := $(patsubst v%,%,$(shell git describe --tags --match 'v[0-9]*' --always --dirty 2>/dev/null || echo unknown))
kubernetes_ldflags = -s -w -X k8s.io/component-base/version.gitVersion=$(1) \
	-X k8s.io/component-base/version.gitMajor=1 -X k8s.io/component-base/version.gitMinor=$(word 2,$(subst ., ,$(1))) \
	-X k8s.io/client-go/pkg/version.gitVersion=$(1)
KUBERNETES_LDFLAGS := $(call kubernetes_ldflags,$(KUBERNETES_VERSION))
OLDEST_KUBERNETES = $(shell awk '$$1 == "k8s.io/kubernetes" {print $$2}' test/multikind/oldest/go.mod)
# Agent and guard run in pods: other systems get tripodctl and the hub.
ON_LINUX = $(filter linux/%,$(NATIVE))

release-surface test test-exhaustive test-unit shell scenarios console-pictures: SETS = tests
test-oldest-kubernetes test-fault-injection test-overload test-soak test-stalled-transfers: SETS = tests
test-cells test-mariadb test-mcs test-postgresql test-verify test-workload: SETS = tests
patroni: SETS = peers
test-machines: SETS = emulator

DURATION ?= 10m
SEED ?= 0
SEEDS ?= 100000
FIRST ?= 1

# make help lists these first.
COMMON_TARGETS := demo demo-down lab install programs test-quick test precheck verify generate

##@ Try it

.PHONY: help
help: ## List the targets
	@awk -v common='$(COMMON_TARGETS)' -f make/help.awk $(MAKEFILE_LIST)

.PHONY: demo
demo: demo-setup ## Write in three centers and cut the power of one; ROUNDS=3 takes each in turn; EXAMPLE=ledger has one primary; EXAMPLE=region loses the north
	$(MULTIKIND) demo --rounds $(ROUNDS) $(if $(EXAMPLE),--example $(EXAMPLE))

.PHONY: demo-down
demo-down: ## Remove the lab and its images, and restore the kernel's settings
	@[ ! -x bin/multikind ] || $(MULTIKIND) down --purge

.PHONY: lab
lab: toolbox build ## Boot or repair a three-center lab and print how to use it
	$(MULTIKIND) up
	@echo 'next: eval "$$(bin/multikind env)"'

.PHONY: install
install: programs ## Put the programs into PREFIX/bin and start a hub of one member on ADDRESS (127.0.0.1)
	@FROM=bin deploy/release/install.sh try

.PHONY: uninstall
uninstall: ## Stop that hub and remove the programs; PURGE=1 removes its data too
	@deploy/release/install.sh remove

.PHONY: clean
clean: demo-down ## Also remove what was built, and the toolbox
	@[ ! -x bin/toolbox ] || bin/toolbox clean
	rm -rf bin _demo _qualify _release _scenarios

include $(addprefix make/,build.mk generate.mk verify.mk test.mk qualify.mk long-tests.mk bench.mk setup.mk former-names.mk)
