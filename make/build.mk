##@ Build and release

COMMANDS = $(if $(ON_LINUX),./cmd/...,./cmd/tripodctl ./cmd/tripod-hub)

# The first build compiles Kubernetes, so it shows its progress. Less garbage collection makes the compiler faster.
.PHONY: programs
programs: module ## Build the four programs into bin/
	@[ -x bin/$(if $(LAB_PACKAGES),kubernode,tripod-hub) ] || GOGC=400 $(GO) run ./test/host/progress $(COMMANDS) $(LAB_PACKAGES)
	$(GO) build -ldflags '-w -X tripod.dev/tripod/hub.Version=$(VERSION) -X main.version=$(VERSION)' -o bin/ $(COMMANDS)

MODULE := failover/guard/postgresql/module/build.sh

.PHONY: module
module: ## Compile the module that a guard loads into PostgreSQL
	@$(if $(ON_LINUX),$(MODULE))

.PHONY: build
build: LAB_PACKAGES = ./test/multikind ./test/multikind/kubernode
build: programs ## Build every program into bin/, the lab's, too
	$(GO) build -ldflags '$(KUBERNETES_LDFLAGS)' -o bin/kubernode ./test/multikind/kubernode
	$(GO) build -ldflags '-s -w' -o bin/ ./test/multikind ./test/storemember ./test/multikind/image/pause ./test/multikind/image/webapp ./test/register
	$(GO) build -ldflags '-s -w' -o bin/ledger-api ./test/multikind/image/ledgerapi
	cd test/multikind/coredns && $(GO) build -ldflags '-s -w' -o ../../../bin/coredns .

.PHONY: images
images: programs ## Write this commit's images into bin/images; PREFIX=registry.example/tripod names them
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
