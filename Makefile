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

CONTROLLER_GEN := $(GO) run sigs.k8s.io/controller-tools/cmd/controller-gen@v0.21.0
GOLANGCI_LINT_VERSION := v2.15.0
GOLANGCI_LINT := bin/golangci-lint-$(GOLANGCI_LINT_VERSION)

# The lab and the tests take their programs from the toolbox: pinned Debian packages, unpacked into a cache.
SETS = lab
AS_ROOT := test/host/as-root.sh
IN_TOOLBOX = $(AS_ROOT) bin/toolbox run $(SETS)
MULTIKIND := $(AS_ROOT) bin/multikind
# make lint runs vet. Here it would analyze all of Kubernetes again on a new machine.
GO_TEST = $(IN_TOOLBOX) go test -vet=off

# The next release. Other builds are called by their commit.
RELEASE_VERSION ?= 0.1.0
PLATFORMS ?= linux/amd64 linux/arm64 darwin/amd64 darwin/arm64
OUT ?= _release/$(RELEASE_VERSION)
NATIVE = $(shell $(GO) env GOOS)/$(shell $(GO) env GOARCH)
CROSS_linux/amd64 := gcc-x86-64-linux-gnu libc6-dev-amd64-cross
CROSS_linux/arm64 := gcc-aarch64-linux-gnu libc6-dev-arm64-cross
RELEASE_PACKAGES = gcc libc6-dev rpm pigz openssl ca-certificates $(foreach p,$(filter-out $(NATIVE),$(PLATFORMS)),$(CROSS_$(p)))

# A Kubernetes built from its module does not know its version.
KUBERNETES_VERSION := v1.36.3
VERSION := $(patsubst v%,%,$(shell git describe --tags --match 'v[0-9]*' --always --dirty 2>/dev/null || echo unknown))
kubernetes_ldflags = -s -w -X k8s.io/component-base/version.gitVersion=$(1) \
	-X k8s.io/component-base/version.gitMajor=1 -X k8s.io/component-base/version.gitMinor=$(word 2,$(subst ., ,$(1))) \
	-X k8s.io/client-go/pkg/version.gitVersion=$(1)
KUBERNETES_LDFLAGS := $(call kubernetes_ldflags,$(KUBERNETES_VERSION))
OLDEST_KUBERNETES = $(shell awk '$$1 == "k8s.io/kubernetes" {print $$2}' test/multikind/oldest/go.mod)
# Agent and guard run in pods: other systems get tripodctl and the hub.
ON_LINUX = $(filter linux/%,$(NATIVE))

release-surface test test-unit shell scenarios console-pictures bench-verify bench-size bench-state: SETS = tests
test-oldest-kubernetes test-fault-injection test-overload test-stalled-transfers: SETS = tests
bench-cell-check test-cells test-mariadb test-mcs test-postgresql test-verify test-workload: SETS = tests
bench-failover bench-peers bench-traffic patroni: SETS = peers
test-machines: SETS = emulator

DURATION ?= 10m
SEED ?= 0
SEEDS ?= 100000
FIRST ?= 1

##@ Try it

.PHONY: help
help: ## List the targets
	@awk 'BEGIN{FS=":.*## "} /^##@ /{printf "\n%s\n",substr($$0,5)} /^[a-z-]+:.*## /{printf "  %-24s %s\n",$$1,$$2}' $(MAKEFILE_LIST)

.PHONY: demo
demo: toolbox build traefik ## Write in three centers and cut the power of one; ROUNDS=3 takes each in turn; EXAMPLE=ledger has one primary; EXAMPLE=region loses the north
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
	rm -rf bin _demo _release _scenarios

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

# Only these targets need Node.js: what they make for the browser is committed.
WEB := hub/console/web

$(WEB)/node_modules/.package-lock.json: $(WEB)/package-lock.json
	@command -v npm >/dev/null || $(MAKE) --no-print-directory deps PACKAGES='nodejs npm'
	cd $(WEB) && npm ci

.PHONY: console
console: $(WEB)/node_modules/.package-lock.json ## Generate hub/console/dist from hub/console/web
	cd $(WEB) && node tools/build.js

.PHONY: generate
generate: console ## Regenerate deepcopy, CRDs, protobuf code, the guard's list of databases, the console and the reference
	$(CONTROLLER_GEN) object paths=./hub/api/v1alpha1
	$(CONTROLLER_GEN) crd:crdVersions=v1 output:crd:artifacts:config=hub/api/crds paths=./hub/api/v1alpha1
	./proto/generate.sh
	$(GO) test ./failover/driver/builtin -count 1 -run TheGuardsList -update
	$(GO) run ./deploy/hub/dashboards deploy/hub/dashboards
	@$(MAKE) --no-print-directory reference

.PHONY: reference
reference: ## Generate docs/reference from the source code
	@$(MAKE) --no-print-directory deps PACKAGES='protobuf-compiler libprotobuf-dev'
	$(GO) run ./test/reference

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

##@ Test, as CI does

# The effector's tests take longest, so they start first. They mostly wait, so one more package runs than there are cores.
UNIT = $(GO_TEST) -p $$(($$(nproc) + 1)) ./member-agent/effector $$($(GO) list ./... | grep -v -e '/member-agent/effector$$' -e /test/multikind/scenario -e /test/released/stored) -timeout 40m
# What releases have stored is opened with the programs in bin, which Go's cache of results does not see.
STORED = TRIPOD_PROGRAMS=$(CURDIR)/bin $(GO_TEST) ./test/released/stored -count 1

.PHONY: test
test: toolbox build clients ## Run the unit, conformance and simulation tests, then a subset of the lab scenarios
	$(UNIT)
	$(STORED)
	$(GO_TEST) ./test/multikind/scenario -count 1 -timeout 40m -v

GENERATED := hub/api proto hub/console/dist docs/reference

.PHONY: verify
verify: lint ## Check formatting, lint, and that generated code is current
	@test -z "$$(gofmt -l $$(git ls-files '*.go'))" || { gofmt -l $$(git ls-files '*.go'); echo 'run gofmt -w on these'; exit 1; }
	cd test/multikind/coredns && $(GO) vet ./...
	$(GO) mod tidy -diff
	cd test/multikind/coredns && $(GO) mod tidy -diff
	cd test/multikind/mcsconformance && $(GO) mod tidy -diff
	cd test/multikind/storage/sidecars && $(GO) mod tidy -diff
	$(MAKE) generate
	$(GO) test ./test/manual -count 1 -run Wording
	cd $(WEB) && npm run --silent check
	@test -z "$$(git status --porcelain -- $(GENERATED))" || { git status --short -- $(GENERATED); echo 'generated code is stale: commit the result of `make generate`'; exit 1; }

.PHONY: lint
lint: $(GOLANGCI_LINT) ## Check import rules, size limits and common mistakes
	$(GOLANGCI_LINT) run ./...

$(GOLANGCI_LINT):
	GOBIN=$(CURDIR)/bin $(GO) install github.com/golangci/golangci-lint/v2/cmd/golangci-lint@$(GOLANGCI_LINT_VERSION)
	mv bin/golangci-lint $@

.PHONY: test-unit
test-unit: toolbox build clients ## Run the tests that need no lab
	$(UNIT)
	$(STORED)

# make test-quick omits the packages whose tests import one of SERVERS, and the SLOW ones, which start databases or hubs.
SERVERS := kubeapi|hubprocess|storefleet|multikind/lab
SLOW := member-agent/effector|failover/(sim|controller|guard/postgresql/module)|internal/cli/takeover|deploy/hub/dashboards
SLOW := $(SLOW)|hub/(apiserver|session|store|store/(clientcases|conformance|dbfile|etcdapi))|test/(multikind/traffic|released/goapi|robustness.*)

.PHONY: test-quick
test-quick: ## Unit tests that need no lab, no root and no other program
	$(GO) test -short $$($(GO) list -f '{{if or .TestGoFiles .XTestGoFiles}}{{.ImportPath}} {{.TestImports}} {{.XTestImports}}{{end}}' ./... | \
		grep -vE '$(SERVERS)' | cut -d ' ' -f 1 | grep -vE '^tripod.dev/tripod/($(SLOW))$$')

.PHONY: test-install
test-install: ## Run CI's subset of test-release: this machine's platform and one installation method
	@$(MAKE) --no-print-directory test-release PLATFORMS=$(NATIVE) RELEASE_VERSION=0.0.0-test COMPRESSION=0 POSTGRESQL=15 SHORT='-short -skip Vendors'

.PHONY: shell
shell: toolbox ## Start a root shell with the toolbox's programs, to run single tests
	@$(IN_TOOLBOX) bash --norc

##@ Longer tests

# WITH_MYSQL installs MySQL for the command after it. Without micromamba, that command skips its MySQL parts.
WITH_MYSQL = TRIPOD_MYSQL=$${TRIPOD_MYSQL:-$$($(AS_ROOT) test/mysql/programs.sh 8.4.2)}

.PHONY: scenarios
scenarios: toolbox build clients cloudnative-pg velero mcs-conformance ## Every disaster in the lab; ROUNDS=3, ONLY='S1|S17'; writes _scenarios/result.json and docs/data/scenarios.csv
	cd test/multikind/otlpreceiver && $(GO) build -ldflags '-s -w' -o ../../../bin/ .
	$(WITH_MYSQL) $(GO_TEST) ./test/multikind/scenario -count $(ROUNDS) -timeout 0 -v -all -results $(CURDIR)/_scenarios -releases $(abspath $(call corpus,releases)) $(if $(ONLY),-run '^Test($(ONLY))([A-Z]|$$)')

.PHONY: simulate
simulate: ## Run the failover engine's seeded simulation; SEEDS=100000 FIRST=1
	$(GO) test ./failover/sim -run 'TheInvariantsHold|GetsWritesBack' -count 1 -timeout 0 -v -seeds $(SEEDS) -days $(SEEDS) -first $(FIRST)

.PHONY: simulate-cells
simulate-cells: ## Simulate moves of slots during faults, and a KeySpace of 100 cells; MOVES=10000 FIRST=1
	$(GO) test ./failover/internal/cellsim -run 'Invariants|Scale' -count 1 -timeout 0 -v -moves $(or $(MOVES),10000) -first $(FIRST)

.PHONY: simulate-orders
simulate-orders: ## Simulate release orders with a fault at every write, and with random faults; ORDERS=10000
	$(GO) test ./placement/internal/order -run Fault -count 1 -timeout 0 -v -order-exhaustive -order-seeds $(or $(ORDERS),10000)

.PHONY: fuzz
fuzz: ## Fuzz the gateway's path router and header filter; DURATION=10m each
	$(GO) test ./hub/gateway -run '^$$' -fuzz FuzzParse -fuzztime $(DURATION)
	$(GO) test ./hub/gateway -run '^$$' -fuzz FuzzClean -fuzztime $(DURATION)

.PHONY: test-access
test-access: build ## Compare what the hub admits with what real clusters allow, for random permissions; CASES=500 FIRST=1
	$(GO) test ./test/access -run 'TestAccess/nobody' -count 1 -timeout 0 -v -cases $(or $(CASES),500) -first $(FIRST)

# Other people's manifests are no part of the project. Without them the project's own are tried.
corpus = $(firstword $(wildcard ../shared/corpus/$(1)) test/arrive/testdata/$(1))
arrive = $(GO) test -c -o bin/arrive ./test/arrive && folder=$$(realpath -m "$(or $(FOLDER),$(call corpus,$(1)))") && cd test/arrive && ../../bin/arrive

.PHONY: test-autoscaling
test-autoscaling: build ## Test divided autoscalers and a FleetQuota through an outage, with Kubernetes' HPA controller in two clusters
	$(GO) test -vet=off ./test/arrive -run TestAutoscaling -count 1 -v -autoscaling

.PHONY: test-charts
test-charts: build clients ## Compare direct and placed installations of rendered charts, with the health checks of kubectl, Helm, Flux and Argo CD; FOLDER=my/releases
	cd test/arrive/kstatus && $(GO) build -o ../../../bin/ .
	cd test/arrive/argocd && $(GO) build -o ../../../bin/argocd-health .
	cd test/arrive/flux && $(GO) build -o ../../../bin/ tool && \
		install -m 644 "$$($(GO) list -m -f '{{.Dir}}' github.com/fluxcd/kustomize-controller)"/config/crd/bases/*_kustomizations.yaml ../../../bin/kustomizations.yaml
	@$(call arrive,releases) -test.v -test.run 'TestArrive|TestReleases' -gitops -releases "$$folder"

# Istio's generated code compiles faster without optimization, and the test measures no time.
ISTIO_BUILD = -tags disable_pgv -ldflags='-s -w' $(foreach p,istio.io/ github.com/envoyproxy/ sigs.k8s.io/gateway-api,-gcflags='$(p)...=-N -l -dwarf=false')

.PHONY: test-istio
test-istio: build ## Test the traffic driver Istio with a real istiod and gRPC's xDS client
	cd test/istio && $(GO) build $(ISTIO_BUILD) -o ../../bin/istiod istio.io/istio/pilot/cmd/pilot-discovery
	cd test/istio && $(GO) build $(ISTIO_BUILD) -o ../../bin/xdsclient ./xdsclient
	$(GO) test -vet=off ./member-agent/internal/routing/istio -run TestIstiod -count 1 -v -istio "$(CURDIR)/bin"

.PHONY: test-images
test-images: build ## Test image policies with a real registry and real cosign, and measure how soon a deleted image is named
	$(GO) test -vet=off -exec "$(CURDIR)/test/images/run.sh" ./test/access -run '^TestImages$$' -count 1 -v -images

.PHONY: test-operators
test-operators: build ## Test standby applications with the real controllers of cert-manager and KEDA
	test/operators/build.sh bin
	$(GO) test -vet=off ./standby/controller -run TestRealOperators -count 1 -v -parallel 4 -operators "$(CURDIR)/bin"

.PHONY: test-cloudnativepg
test-cloudnativepg: toolbox build cloudnative-pg ## Test switchover, rollback, drill, failover and removal with the real CloudNativePG operator
	$(GO_TEST) ./test/multikind/scenario -count 1 -timeout 45m -v -run '^TestS(146|147|150)'

.PHONY: test-cells-cli
test-cells-cli: ## Run every command of docs/cells.md against a real hub with simulated databases
	$(GO) test ./test/cli -count 1 -v -run TestTraffic/cells -cells

.PHONY: test-capacity
test-capacity: build ## Compare capacity verdicts with kube-scheduler in random fleets, and follow one through a real hub and agent; FLEETS=1000 FIRST=1
	$(GO) test -vet=off ./test/multikind/capacity -count 1 -timeout 30m -v -rows -fleets $(or $(FLEETS),1000) -first $(FIRST)
	$(GO) test -vet=off ./test/arrive -count 1 -v -run TestCapacity -capacity

.PHONY: test-ceph
test-ceph: toolbox build ## Test the Ceph storage hook with two real Ceph clusters: switchover, power loss, split-brain and resync; CEPH=16 or 18
	$(GO) test -vet=off ./test/ceph -count 1 -timeout 20m -v -ceph $(or $(CEPH),16)

.PHONY: test-console
test-console: programs ## Test the console in Chromium: sign-in, permissions, and 500 clusters with 2,000 applications
	$(GO) test ./test/console -count 1 -timeout 20m -v -browser

.PHONY: test-fault-injection
test-fault-injection: toolbox build ## Inject each fault at each call of backups, restores, volumes and standby applications; make test runs a sample
	TRIPOD_EVERY_STEP=1 $(GO_TEST) -count 1 -timeout 30m -run 'EveryStep|WhicheverStep' \
		./backup/controller $(addprefix ./failover/driver/,restore csiaddons hook) ./standby/controller

.PHONY: test-machines
test-machines: toolbox build ## The lab under systemd and cgroup v2 in QEMU, the hub's .deb through a reboot, and the set-up in other roots; ONLY=roots or vm
	@$(MAKE) --no-print-directory release PLATFORMS=linux/amd64 RELEASE_VERSION=0.0.0-test COMPRESSION=0 POSTGRESQL=15
	$(GO) test -c -o bin/ ./test/multikind/lab ./test/multikind/cgroup
	$(if $(filter vm,$(ONLY)),,$(AS_ROOT) test/machines/roots.sh)
	$(if $(filter roots,$(ONLY)),,$(IN_TOOLBOX) test/machines/vm.sh _release/0.0.0-test/*.deb)

.PHONY: test-manifests
test-manifests: build ## Apply, change and delete manifests directly and through the hub, and compare; FOLDER=my/manifests
	@$(call arrive,manifests) -test.run TestFolder -folder "$$folder"

.PHONY: test-import
test-import: SETS = tests,peers
test-import: toolbox module ## Import real PostgreSQL and MySQL databases under load: prechecks, DDL, a kill at every request, and failovers; needs micromamba
	newer=$$($(IN_TOOLBOX) test/postgresql/programs.sh) && $(GO_TEST) ./internal/cli/imports/postgresql -count 1 -timeout 30m -v -thorough && \
		$(GO_TEST) ./member-agent/effector -count 1 -timeout 20m -v -run '^TestImport' -newer $$newer
	for version in 8.0.33 8.4.2; do programs=$$($(AS_ROOT) test/mysql/programs.sh $$version) && \
		$(AS_ROOT) $(GO) test -vet=off ./member-agent/effector -run '^TestMySQLImport' -count 1 -timeout 30m -v -mysql-programs $$programs || exit; done

.PHONY: test-mariadb
test-mariadb: toolbox ## Real MariaDBs of 10.11 and 11.8 under real guards: losses, restarts, clones, passwords, events, parameters and an upgrade
	newer=$$($(IN_TOOLBOX) test/mariadb/programs.sh) && $(GO_TEST) ./member-agent/effector -run MariaDB -count 1 -timeout 30m -v -mariadb -newer-mariadb $$newer && \
		$(GO_TEST) ./member-agent/effector -run MariaDB -count 1 -timeout 30m -v -mariadb -mariadb-programs $$newer

.PHONY: test-mysql
test-mysql: ## Real MySQL 8.0 and 8.4 under real guards: failures, errant transactions, planned operations and the DDL workload; needs micromamba
	for version in 8.0.33 8.4.2; do programs=$$($(AS_ROOT) test/mysql/programs.sh $$version) && \
		$(AS_ROOT) $(GO) test -vet=off ./member-agent/effector -run MySQL -skip '^TestMySQLImport' -count 1 -timeout 40m -v -mysql-programs $$programs -workload.seeds 1 || exit; done

.PHONY: test-mcs
test-mcs: toolbox build mcs-conformance ## Multi-cluster Services in a lab: failures, and the upstream conformance suite, whose report goes to _scenarios/mcs
	$(GO_TEST) ./test/multikind/scenario -count 1 -timeout 30m -v -run '^TestS10[23]'

.PHONY: test-no-false-failover
test-no-false-failover: toolbox build ## Disturb a healthy fleet, in which no primary may move and nothing may be isolated; DURATION=2h SEED=7 PROFILE=Fast
	@$(MULTIKIND) --name noise --profile '$(PROFILE)' noise --duration $(DURATION) --seed $(SEED); code=$$?; $(MULTIKIND) --name noise down >/dev/null; exit $$code

.PHONY: test-oldest-kubernetes
test-oldest-kubernetes: toolbox build ## Agent, placement, gateway and switchover in a lab of the oldest supported Kubernetes
	mkdir -p bin/oldest
	find bin -maxdepth 1 -type f ! -name kubernode -exec ln -f -t bin/oldest {} +
	ln -f bin/kubernode bin/oldest/kubernode-newest
	cd test/multikind/oldest && $(GO) build -tags providerless -gcflags='all=-l -dwarf=false' \
		-ldflags '$(call kubernetes_ldflags,$(OLDEST_KUBERNETES))' -o ../../../bin/oldest/kubernode .
	bin/oldest/kubernode kube-apiserver --version
	TRIPOD_KUBERNODE=$(CURDIR)/bin/oldest/kubernode $(GO_TEST) -count 1 ./member-agent/applier ./test/install
	TRIPOD_PROGRAMS=$(CURDIR)/bin/oldest TRIPOD_LAB_NAME=$${TRIPOD_LAB_NAME:-compat} $(GO_TEST) ./test/multikind/scenario -count 1 -timeout 30m -v \
		-run '^Test(Gateway|APlacementLeavesDataAndWhatIsNotItsOwn|S17PlannedSwitchover|S19Drill)$$'

.PHONY: test-overload
test-overload: toolbox build ## 200 writers, 200 MB over a slow line, a large deletion and a lost member: no lease may be late
	$(GO_TEST) ./test/multikind/scenario -count 1 -timeout 0 -v -run '^TestS36' -overload 1

# The second run hides PostgreSQL 15, so that the guards find 17 on the PATH.
.PHONY: test-postgresql
test-postgresql: toolbox module ## Takeovers, a restore and a major upgrade under real guards; then the guards' tests with PostgreSQL 17
	newer=$$($(IN_TOOLBOX) test/postgresql/programs.sh) && $(GO_TEST) ./member-agent/effector -count 1 -timeout 20m -v -run 'Take[no]|TakesOver|Archive|Upgrade' -newer $$newer && \
		$(IN_TOOLBOX) sh -c "mount -t tmpfs none /usr/lib/postgresql && PATH=$$newer:\$$PATH go test ./member-agent/effector -count 1 -timeout 20m -newer $$newer"

.PHONY: test-rbac
test-rbac: ## A million random (user, rules, request) triples against Kubernetes' RBAC; SEED=7
	$(GO) test ./hub/apiserver -run TestWhoMayAgreesWithRBAC -triples 1000000 -seed $(SEED) -v -timeout 60m

.PHONY: test-release
test-release: toolbox build clients release ## Check a release's contents, and install, run and remove it in every way; ONLY=Helm chooses
	@$(MAKE) --no-print-directory deps PACKAGES='skopeo procps'
	$(AS_ROOT) $(GO) test -vet=off ./test/install -count 1 -timeout 40m -v -run '$(ONLY)' $(SHORT) -release '$(abspath $(OUT))' -version $(RELEASE_VERSION) -platforms '$(PLATFORMS)'

.PHONY: test-robustness
test-robustness: ## Inject faults into the store and check its history; DURATION=1h SEED=7 (0 is random) DAMAGE=200
	$(GO) build -o bin/ ./test/robustness ./test/storemember
	bin/robustness program --out bin/storemember-clocks
	bin/robustness damage --seed $(SEED) --cases $(or $(DAMAGE),60)
	bin/robustness run --seed $(SEED) --duration $(DURATION) --clocks --member bin/storemember-clocks

.PHONY: test-robustness-bugs
test-robustness-bugs: ## Plant bugs in the store one by one: each must be found (about 15 minutes)
	$(GO) build -o bin/ ./test/robustness
	bin/robustness bugs

.PHONY: test-stalled-transfers
test-stalled-transfers: toolbox module ## Stall a WAL replay, a base backup and a reader for 70 s under a real guard, which must kill none of them
	$(GO_TEST) ./member-agent/effector -run Patience -count 1 -v -standstill 70s

.PHONY: test-cells
test-cells: toolbox module ## Move slots between real guards with standbys, through a switchover and failovers
	$(GO_TEST) ./failover/guard/postgresql/internal/cell ./member-agent/effector -run '^TestCells' -count 1 -timeout 20m -v -cells

.PHONY: test-verify
test-verify: toolbox module ## Replica verification on real databases: DDL, lag, a promotion, damaged pages, missing rows; TRIPOD_OLD_GUARD=BINARY adds an upgrade
	$(GO_TEST) ./member-agent/effector -run '^TestVerify' -count 1 -timeout 30m -v -verify

.PHONY: test-etcd-standby
test-etcd-standby: build bin/etcdutl ## Mirror a Kubernetes cluster's etcd, attest its loss, start a real API server on the standby and join it to the hub
	$(GO) test ./failover/driver/internal/etcd -run '^TestA(ControlPlane|Snapshot)' -count 1 -v -etcd.etcdutl $(CURDIR)/bin/etcdutl

.PHONY: test-workload
test-workload: toolbox module ## DDL, routines and accounts on real PostgreSQL and MariaDB under every fault, then all contents are compared; SEEDS=2 SEED=1
	$(GO_TEST) ./member-agent/effector -run TestWorkload -count 1 -v -timeout 0 -workload.seeds $(SEEDS) -workload.seed $(SEED)
test-workload: SEEDS = 2
test-workload: SEED = 1

##@ Benchmarks; each prints one JSON line per row

.PHONY: performance
performance: ## Run a benchmark and write its figures into docs/data/benchmarks.csv; OF=bench-store
	@set -o pipefail; $(MAKE) --no-print-directory $(or $(OF),$(error name a benchmark: make performance OF=bench-store)) | $(GO) run ./test/bench/record -commit $$(git rev-parse --short=7 HEAD)

.PHONY: bench-engine
bench-engine: ## Measure the failover engine in one process: the loss of a center with 1,000 applications
	@$(GO) test ./failover/controller -run TestACenterWithManyApplicationsIsLost -count 1 -v -applications 1000 -driver 1s -write 5ms | grep '^{'

.PHONY: bench-failover
bench-failover: toolbox build patroni ## Single failures beside Patroni, failovers and switchovers, a JSON line a row, then bench-peers; ROUNDS=10; ONLY='standby-.*/0ms' chooses rows; PATRONI=false omits it
	@$(MULTIKIND) --name bench bench --patroni=$(or $(PATRONI),true) --rounds $(ROUNDS) --only '$(ONLY)'; code=$$?; $(MULTIKIND) --name bench down >/dev/null; exit $$code
	@$(if $(ONLY),,$(MAKE) --no-print-directory bench-peers)

.PHONY: bench-gateway
bench-gateway: build ## Measure gateway and tunnel beside bare proxies and TLS, a JSON line a row; BENCH="--only '^tunnel/'" chooses
	$(GO) build -o bin/bench ./test/bench
	@bin/bench gateway $(BENCH)

.PHONY: bench-idle
bench-idle: toolbox build ## Processor time of hub, agent and guard in a lab at rest, a JSON line a row; BENCH="--applications 500"
	$(GO) build -o bin/bench ./test/bench
	@$(IN_TOOLBOX) bin/bench idle --duration 30s $(BENCH); code=$$?; $(MULTIKIND) --name idle down >/dev/null; exit $$code

.PHONY: bench-takeover
bench-takeover: SETS = tests
bench-takeover: toolbox ## Time without writes while a MySQL or MariaDB is taken over, empty and with 2 GiB, a JSON line a row; needs micromamba
	@programs=$$($(AS_ROOT) test/mysql/programs.sh 8.4.2) && \
		$(GO_TEST) ./member-agent/effector -run BenchTakeover -count 1 -timeout 0 -v -mariadb -mysql-programs $$programs -takeover-mib 2048

.PHONY: bench-mirror
bench-mirror: build bin/etcdctl ## The etcd mirror beside make-mirror, a JSON line a row; ONLY='first-copy|lag|memory|faults|switchover' chooses; BENCH="-etcd.keys 10000"
	@$(GO) test ./failover/driver/internal/etcd -run '^TestBenchMirror$$/($(ONLY))' -count 1 -timeout 0 -v -etcd.etcdctl $(CURDIR)/bin/etcdctl $(BENCH)

.PHONY: bench-peers
bench-peers: toolbox build patroni ## Six disasters on Tripod, Patroni, pg_auto_failover and repmgr, pgbench beside plain PostgreSQL, and MySQL beside Group Replication (45 minutes); ONLY='cut/' or ONLY=mysql/ chooses
	@$(WITH_MYSQL) $(MULTIKIND) --name bench peers --only '$(ONLY)'

.PHONY: bench-placement
bench-placement: build ## Measure objects through hub and agent beside direct writes, a JSON line a row; BENCH="--only burst --unit 100" chooses
	$(GO) build -o bin/bench ./test/bench
	@bin/bench placement $(BENCH)

.PHONY: bench-region
bench-region: toolbox build traefik ## The loss and the evacuation of a region at real distances, a JSON line a row
	$(GO_TEST) ./test/multikind/scenario -count 1 -timeout 0 -v -run '^TestS15[1345][A-Z]'

.PHONY: bench-size
bench-size: toolbox build ## Takeover, copy, drill, switchover and failover beside the ledger's size, a JSON line a row; needs 60 GB of disk; TAKEN=20480 COPIED=8192 (MB) CLIENTS=2000 LOG=20 (MB/s)
	$(GO_TEST) ./test/multikind/scenario -count 1 -timeout 0 -v -run '^TestS65' \
		-taken-over $(or $(TAKEN),20480) -copied $(or $(COPIED),8192) -clients $(or $(CLIENTS),2000) -log $(or $(LOG),20)

.PHONY: bench-state
bench-state: toolbox build velero ## Volumes, backups and standby applications beside the plain tools, a JSON line a row; needs 12 GB of disk; BENCH="--only sent/" chooses
	$(GO) build -o bin/bench ./test/bench
	@$(IN_TOOLBOX) bin/bench state $(BENCH)

.PHONY: bench-store
bench-store: build ## Measure the hub's store beside etcd, a JSON line a row; BENCH="--only 'put/3'" chooses
	$(GO) build -o bin/bench ./test/bench
	@bin/bench store $(BENCH)

# A lab has the CPU weight of 64 processes, so the clients need a high priority not to starve beside it.
.PHONY: bench-traffic
bench-traffic: toolbox build traefik ## Route changes and a lost center beside HAProxy and Traefik, a JSON line a row; ONLY='proof|scale' chooses; BENCH="--rounds 10"
	@$(AS_ROOT) nice -n -15 bin/multikind --name traffic bench-traffic --only '$(ONLY)' $(BENCH); code=$$?; $(MULTIKIND) --name traffic down >/dev/null; exit $$code

.PHONY: bench-release
bench-release: toolbox build traefik argo-rollouts ## Release orders beside Deployments and Argo Rollouts, a JSON line a row; ONLY='overhead|bad-image|lossless|in-place' chooses; BENCH="--releases 20"
	@$(AS_ROOT) nice -n -15 bin/multikind --name release bench-release --only '$(ONLY)' $(BENCH); code=$$?; $(MULTIKIND) --name release down >/dev/null; exit $$code

.PHONY: bench-isolation
bench-isolation: toolbox build ## Isolation, inspection and capacity beside Kubernetes' probes, node controller and scheduler, a JSON line a row; DURATION=10m of noise
	@code=0; $(GO_TEST) ./test/multikind/scenario -count 1 -timeout 0 -v -run '^TestS13[0-9][A-Z]' || code=1; \
		$(MAKE) --no-print-directory --keep-going test-capacity test-images test-no-false-failover && exit $$code

.PHONY: bench-cells
bench-cells: toolbox build traefik ## Three cells during moves and faults, a JSON line a row; ONLY='commit|move|lost-center|check|faults' chooses; BENCH="--moves 5 --faults 7"
	@$(AS_ROOT) nice -n -15 bin/multikind --name cells bench-cells --only '$(ONLY)' $(BENCH); code=$$?; $(MULTIKIND) --name cells down >/dev/null; exit $$code
	@$(if $(ONLY),,$(MAKE) --no-print-directory bench-cell-check simulate-cells)

.PHONY: bench-cell-check
bench-cell-check: toolbox ## The throughput of a transfer with and without a cell's ownership check, a JSON line a row
	$(GO_TEST) ./failover/guard/postgresql/internal/cell -run '^TestCost' -count 1 -v -cells.rounds 20

.PHONY: bench-verify
bench-verify: toolbox module ## Find one changed row while clients write, in both database families, a JSON line a row; MB=1024
	$(GO_TEST) ./member-agent/effector -run '^TestBenchVerify' -count 1 -timeout 0 -v -verify-bench $(or $(MB),1024)

.PHONY: bench-view
bench-view: build ## Measure the agent in a large cluster and the view at size, a JSON line a row; BENCH="--only '^agent/' --pods 3000" chooses
	$(GO) build -o bin/bench ./test/bench
	@bin/bench view $(BENCH)

##@ Set-up, which the targets above run when they need it

.PHONY: check
check: ## Report what this machine lacks for the lab, and ask for sudo once
	@test/host/check.sh $(if $(findstring tests,$(SETS)),test,demo)
	@$(AS_ROOT) --ask $$PPID

.PHONY: toolbox
toolbox: check ## Unpack the programs that the lab needs into ~/.cache/tripod; SETS=tests adds the databases
	@$(GO) build -ldflags -w -o bin/ ./test/toolbox
	@bin/toolbox prepare $(SETS)
	@gcc -E -include stdio.h -x c /dev/null >/dev/null 2>&1 || { bin/toolbox prepare compiler && $(IN_TOOLBOX),compiler $(MODULE); }

# Only maintainers' targets install packages: releases, generated code and the browser.
.PHONY: deps
deps:
	@missing=""; for p in $(PACKAGES); do dpkg-query -W -f='$${Status}' $$p 2>/dev/null | grep -q 'ok installed' || missing="$$missing $$p"; done; \
	[ -n "$$missing" ] || exit 0; \
	command -v apt-get >/dev/null || { echo "this target needs Debian or Ubuntu, with:$$missing" >&2; exit 1; }; \
	echo "installing with apt:$$missing"; \
	$(AS_ROOT) sh -c "apt-get update -qq && DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-remove --no-install-recommends $$missing >/dev/null"

.PHONY: clients
clients: prometheus traefik ## Build the third-party clients that the tests use (Helm, grpcurl, a sample aggregated API)
	cd test/clients && $(GO) build -o ../../bin/ tool
	[ -x bin/grpcurl ] || GOBIN=$(CURDIR)/bin $(GO) install github.com/fullstorydev/grpcurl/cmd/grpcurl@v1.9.3

# Unpacked and not installed: the package would start a service.
.PHONY: prometheus
prometheus: ## Put Debian's prometheus and promtool into bin/, for the tests of alerts and dashboards
	@[ -x bin/promtool ] || { mkdir -p bin && work=$$(mktemp -d) && trap 'rm -rf $$work' EXIT && \
		(cd $$work && { apt-get download -qq prometheus || { apt-get update -qq && apt-get download -qq prometheus; }; } && dpkg-deb -x *.deb .) && \
		install $$work/usr/bin/prometheus $$work/usr/bin/promtool bin/; }

.PHONY: traefik
traefik: ## Put conda-forge's Traefik into bin/, for the lab's gateways; needs micromamba, mamba, conda or Traefik 3.7 on the PATH
	@test/toolbox/traefik.sh bin/traefik

bin/etcdctl bin/etcdutl:
	@test/toolbox/etcd.sh $@

.PHONY: velero
velero: ## Build Velero, its AWS plugin and an S3 server for the lab's backups (about 5 minutes on 2 cores)
	cd test/multikind/velero && $(GO) build -ldflags '-s -w -X github.com/vmware-tanzu/velero/pkg/buildinfo.Version=v1.18.3' -o ../../../bin/ tool

# The module has replace directives, so it must be built in its own directory.
.PHONY: argo-rollouts
argo-rollouts: ## Build the controller of Argo Rollouts and copy its CRDs into bin/, for bench-release
	@set -o pipefail; source=$$($(GO) mod download -json github.com/argoproj/argo-rollouts@v1.10.0 | awk -F '"' '$$2 == "Dir" {print $$4}') && cd "$$source" && \
		{ [ -x '$(CURDIR)/bin/argo-rollouts' ] || $(GO) build -ldflags '-s -w' -o '$(CURDIR)/bin/argo-rollouts' ./cmd/rollouts-controller; } && \
		install -D -m 644 -t '$(CURDIR)/bin/argo-rollouts-crds' manifests/crds/*-crd.yaml

.PHONY: cloudnative-pg
cloudnative-pg: ## Build the CloudNativePG operator and copy its manifest into bin/ (about 3 minutes on 2 cores)
	@mkdir -p bin && test/operators/cloudnative-pg.sh bin

.PHONY: mcs-conformance
mcs-conformance: ## Build the conformance suite of the Multi-Cluster Services API
	cd test/multikind/mcsconformance && $(GO) test -c -ldflags '-s -w' -o ../../../bin/mcs-conformance .

.PHONY: patroni
patroni: toolbox ## Unpack Patroni 4 from Debian 13 for the benchmarks; the toolbox has 3.0
	@$(IN_TOOLBOX) test/debian13/unpack.sh patroni-4 >/dev/null

.PHONY: browser
browser: $(WEB)/node_modules/.package-lock.json ## Install Chromium and build the console's tests; S62 and test-console do this themselves
	@$(MAKE) --no-print-directory deps PACKAGES='chromium fonts-inter fonts-noto-cjk'
	cd $(WEB) && node tools/build.js tests

##@ Maintenance

.PHONY: pins
pins: ## Pin the mirror's current Debian packages; then set the snapshot's date in test/toolbox/debian/archive.go
	$(GO) run ./test/toolbox pin test/toolbox/debian/pins

.PHONY: console-pictures
console-pictures: toolbox build velero ## Run S62, and save every page in _scenarios/console and those of docs/console.md in docs/pictures
	@$(MAKE) --no-print-directory deps PACKAGES=pngquant
	$(GO_TEST) ./test/multikind/scenario -count 1 -timeout 30m -v -run '^TestS62' -pictures $(CURDIR)/_scenarios/console
	for p in docs/pictures/console-*.png; do pngquant --force --strip --nofs --output $$p _scenarios/console/$${p##*/console-}; done

# Former names.
.PHONY: arrive arrive-releases compat differential every-step mariadb noise overload patience rights robustness robustness-bugs workload
arrive: test-manifests
arrive-releases: test-charts
compat: test-oldest-kubernetes
differential: test-rbac
every-step: test-fault-injection
mariadb: test-mariadb
noise: test-no-false-failover
overload: test-overload
patience: test-stalled-transfers
rights: test-access
robustness: test-robustness
robustness-bugs: test-robustness-bugs
workload: test-workload
