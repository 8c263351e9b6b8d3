##@ Build and release

COMMANDS = $(if $(ON_LINUX),./cmd/...,./cmd/tripodctl ./cmd/tripod-hub)
COMMAND_LDFLAGS = -w -X tripod.dev/tripod/hub.Version=$(VERSION) -X main.version=$(VERSION)
LAB_PACKAGES := ./test/multikind/kubernode ./test/multikind ./test/multikind/image/pause ./test/register
# Only tests and benchmarks run these.
TEST_PACKAGES := ./test/storemember ./test/multikind/image/webapp
COREDNS := test/multikind/coredns

# Inlining takes a fifth of the compiler's time, and most of Kubernetes is idle or never runs. Tripod, Go's standard library,
# etcd and the packages that serve API requests keep it. For each package, the last matching -gcflags applies.
NOT_INLINED := k8s.io sigs.k8s.io/kustomize github.com/google/cadvisor
INLINED := $(addprefix k8s.io/,api/core apimachinery apiserver client-go/tools client-go/util klog utils)
RELEASE_GOFLAGS := $(GOFLAGS)
GOFLAGS += $(foreach p,$(NOT_INLINED),"-gcflags=$(p)/...=-l -dwarf=false") $(foreach p,$(INLINED),-gcflags=$(p)/...=-dwarf=false)
release: GOFLAGS := $(RELEASE_GOFLAGS)

# $(call first_build,FILE,PACKAGES) compiles the packages' dependencies with a progress report, unless FILE has been built before.
first_build = [ -x $(1) ] || $(GO) run ./test/host/progress $(2)
# $(call in_parallel,TARGETS) makes the targets at the same time, and fails if one of them fails. Variables may follow the call.
in_parallel = printf '%s\n' $(1) | xargs -P 0 -n 1 $(MAKE) --no-print-directory --assume-old=check

.PHONY: programs
programs: module ## Build the four programs into bin/
	@$(call first_build,bin/tripod-hub,$(COMMANDS))
	$(GO) build -ldflags '$(COMMAND_LDFLAGS)' -o bin/ $(COMMANDS)

BUILD_MODULES := sh -c 'failover/guard/postgresql/module/build.sh && failover/guard/internal/servermodule/build.sh'

.PHONY: module
module: ## Compile the modules that a guard loads into PostgreSQL, MariaDB and MySQL
	@$(if $(ON_LINUX),$(BUILD_MODULES))

.PHONY: build
build: module ## Build every program into bin/, the lab's, too
	@$(call first_build,bin/kubernode,$(COMMANDS) $(LAB_PACKAGES))
	@$(call in_parallel,link-programs link-coredns) VERSION='$(VERSION)' TEST_PACKAGES='$(TEST_PACKAGES)'

# One command links the programs on all cores. For each package, the last matching -ldflags applies.
.PHONY: link-programs
link-programs:
	$(GO) build -ldflags '-s -w' -ldflags './cmd/...=$(COMMAND_LDFLAGS)' -ldflags './test/multikind/kubernode=$(KUBERNETES_LDFLAGS)' \
		-o bin/ $(LAB_PACKAGES) $(COMMANDS) $(TEST_PACKAGES)
	$(GO) build -ldflags '-s -w' -o bin/ledger-api ./test/multikind/image/ledgerapi

.PHONY: link-coredns
link-coredns:
	$(GO) -C $(COREDNS) build -ldflags '-s -w' -o ../../../bin/coredns .

# Debian's packages are downloaded while Go compiles. Only the guard has to wait, because it embeds the module.
.PHONY: demo-setup demo-toolbox demo-libraries
demo-setup: check
	@$(call in_parallel,demo-toolbox demo-libraries traefik)
	@$(MAKE) --no-print-directory build TEST_PACKAGES=
demo-toolbox: toolbox module
demo-libraries: go-modules
	@$(call first_build,bin/kubernode,./cmd/tripod-hub ./cmd/tripod-agent ./cmd/tripodctl ./test/multikind/kubernode)

# Go downloads GOMAXPROCS modules at a time. The build repeats a failed download, and reports its error.
.PHONY: go-modules
go-modules:
	@[ -x bin/kubernode ] || GOMAXPROCS=8 $(GO) list -e -deps $(COMMANDS) $(LAB_PACKAGES) >/dev/null
	@[ -x bin/coredns ] || GOMAXPROCS=8 $(GO) -C $(COREDNS) list -e -deps . >/dev/null

.PHONY: images
images: programs ## Write this commit's images into bin/images; PREFIX=registry.example/tripod names them
	rm -rf bin/archiver-image && $(GO) run ./test/toolbox unpack archiver-image $$($(GO) env GOARCH) bin/archiver-image
	$(GO) run ./deploy/release -version $(VERSION) $(if $(PREFIX),-registry $(PREFIX)) images bin/images bin

.PHONY: release
release: ## Write archives, packages, images and charts into _release/VERSION; PLATFORMS=linux/amd64 chooses
	@$(MAKE) --no-print-directory deps PACKAGES='$(RELEASE_PACKAGES)'
	@deploy/release/build.sh '$(RELEASE_VERSION)' '$(OUT)' $(PLATFORMS)

RELEASE ?= $(shell git rev-parse --short=7 HEAD)
RELEASED_PACKAGES = $(sort $(dir $(addprefix ./,$(shell git grep --untracked -l '^func TestReleased' -- '*_test.go'))))
RECORD = TRIPOD_PROGRAMS=$(CURDIR)/bin TRIPOD_RELEASE_FOLDER=$(CURDIR)/test/released/$(RELEASE) $(GO_TEST) -count 1 -timeout 40m

.PHONY: release-surface
release-surface: VERSION = $(RELEASE)
release-surface: toolbox build ## Record this commit's interfaces and stored formats in test/released/RELEASE (docs/checklists/release.md); needs micromamba
	mkdir -p test/released/$(RELEASE)
	$(RECORD) $(RELEASED_PACKAGES) -run '^TestReleased'
	programs=$$($(AS_ROOT) test/mysql/programs.sh 8.4.2) && $(RECORD) ./member-agent/effector -run '^TestReleasedMySQL' -mysql-programs $$programs
