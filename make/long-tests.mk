##@ Longer tests

# WITH_MYSQL installs MySQL for the command after it. Without micromamba, that command skips its MySQL parts.
WITH_MYSQL = TRIPOD_MYSQL=$${TRIPOD_MYSQL:-$$($(AS_ROOT) test/mysql/programs.sh 8.4.2)}

# CORPUS is a directory of other people's manifests/ and releases/, which are no part of the project. FOLDER replaces one of the two.
CORPUS ?= test/arrive/testdata
corpus = "$(abspath $(or $(FOLDER),$(CORPUS)/$(1)))"

SCENARIO_PROGRAMS = blackbox-exporter cloudnative-pg flux gitea go-tpc image-tools mcs-conformance miniflux otelcol otlp-receiver policy-controller velero

.PHONY: flux
flux:
	cd test/arrive/flux && $(GO) build -o ../../../bin/ tool && \
		install -m 644 "$$($(GO) list -m -f '{{.Dir}}' github.com/fluxcd/kustomize-controller)"/config/crd/bases/*_kustomizations.yaml ../../../bin/kustomizations.yaml

.PHONY: gitea
gitea:
	@test/toolbox/gitea.sh bin/gitea

.PHONY: go-tpc
go-tpc:
	GOBIN=$(CURDIR)/bin $(GO) install github.com/pingcap/go-tpc/cmd/go-tpc@v1.0.12

.PHONY: miniflux
miniflux:
	CGO_ENABLED=0 GOBIN=$(CURDIR)/bin $(GO) install miniflux.app/v2@v2.3.6

.PHONY: policy-controller
policy-controller:
	$(GO) -C test/multikind/policycontroller build -ldflags '-s -w' -o ../../../bin/ .
	[ -d bin/ipset ] || $(GO) run ./test/toolbox unpack ipset $$($(GO) env GOARCH) bin/ipset

.PHONY: image-tools
image-tools:
	@test/images/run.sh sh -c 'for tool in cosign crane docker-registry; do install -D -t bin "$$(command -v $$tool)"; done'

.PHONY: otelcol
otelcol: prometheus
	$(GO) -C test/multikind/otelcol build -ldflags '-s -w' -o ../../../bin/ ./...

.PHONY: otlp-receiver
otlp-receiver:
	cd test/multikind/otlpreceiver && $(GO) build -ldflags '-s -w' -o ../../../bin/ .

.PHONY: scenarios
scenarios: toolbox build clients $(SCENARIO_PROGRAMS) ## Every disaster in the lab; ROUNDS=3, ONLY='S1|S17'; writes _scenarios/result.json
	$(WITH_MYSQL) $(GO_TEST) ./test/multikind/scenario -count $(ROUNDS) -timeout 0 -v -all -results $(CURDIR)/_scenarios -releases $(call corpus,releases) $(if $(ONLY),-run '^Test($(ONLY))([A-Z]|$$)')

.PHONY: simulate
simulate: ## Run the failover engine's seeded simulation; SEEDS=100000 FIRST=1
	$(HOST_TEST) ./failover/sim -run 'TheInvariantsHold|GetsWritesBack' -count 1 -timeout 0 -v -seeds $(SEEDS) -days $(SEEDS) -first $(FIRST)

.PHONY: test-model
test-model: ## Check the protocol of the short lease with the model checker Spin
	@$(MAKE) --no-print-directory deps PACKAGES='spin gcc libc6-dev'
	test/model/check.sh

.PHONY: simulate-cells
simulate-cells: ## Simulate moves of slots during faults, and a KeySpace of 100 cells; MOVES=10000 FIRST=1
	$(HOST_TEST) ./failover/internal/cells/cellsim -run 'Invariants|Scale' -count 1 -timeout 0 -v -moves $(or $(MOVES),10000) -first $(FIRST)

.PHONY: simulate-cronjobs
simulate-cronjobs: ## Simulate schedules of a CronJob during failovers, partitions and restores of the hub; SCHEDULES=1000
	$(HOST_TEST) ./internal/cronjobs/plan -run Simulat -count 1 -v -schedules $(or $(SCHEDULES),1000)

.PHONY: simulate-orders
simulate-orders: ## Simulate release orders with a fault at every write, and with random faults; ORDERS=10000
	$(HOST_TEST) ./placement/internal/release/order -run Fault -count 1 -timeout 0 -v -order-exhaustive -order-seeds $(or $(ORDERS),10000)

.PHONY: fuzz
fuzz: ## Run every Go fuzz target: parsers, signature checks and the gateway's filters; DURATION=2m each, IN=internal/mysql chooses
	targets=$$(git grep -oE '^func Fuzz\w+' -- '$(IN)*_test.go') && for target in $${targets//func /}; do \
		$(HOST_TEST) ./$${target%/*} -run '^$$' -fuzz "^$${target#*:}\$$" -fuzztime $(DURATION) -fuzzminimizetime 100x || exit; done
fuzz: DURATION = 2m

.PHONY: test-access
test-access: build ## Check permissions and required approvals against random actions of teams; CASES=500 SEQUENCES=32 FIRST=1
	$(HOST_TEST) ./test/access -run 'TestAccess/nobody' -count 1 -timeout 0 -v -cases $(or $(CASES),500) -sequences $(or $(SEQUENCES),32) -first $(FIRST)

.PHONY: test-autoscaling
test-autoscaling: build ## Test divided autoscalers and a FleetQuota through an outage, with Kubernetes' HPA controller in two clusters
	$(HOST_TEST) ./test/arrive -run TestAutoscaling -count 1 -v -autoscaling

.PHONY: test-charts
test-charts: build clients flux ## Compare direct and placed installations of rendered charts, with the health checks of kubectl, Helm, Flux and Argo CD; FOLDER=my/releases
	cd test/arrive/kstatus && $(GO) build -o ../../../bin/ .
	cd test/arrive/argocd && $(GO) build -o ../../../bin/argocd-health .
	$(HOST_TEST) ./test/arrive -count 1 -timeout 0 -v -run 'TestArrive|TestReleases' -gitops -releases $(call corpus,releases)
	TRIPOD_EXHAUSTIVE=1 $(HOST_TEST) ./test/arrive -count 1 -v -run TestPipelines -gitops

# Istio's generated code compiles faster without optimization, and the test measures no time.
ISTIO_BUILD = -tags disable_pgv -ldflags='-s -w' $(foreach p,istio.io/ github.com/envoyproxy/ sigs.k8s.io/gateway-api,-gcflags='$(p)...=-N -l -dwarf=false')

.PHONY: test-istio
test-istio: build ## Test the traffic driver Istio with a real istiod and gRPC's xDS client
	cd test/istio && $(GO) build $(ISTIO_BUILD) -o ../../bin/istiod istio.io/istio/pilot/cmd/pilot-discovery
	cd test/istio && $(GO) build $(ISTIO_BUILD) -o ../../bin/xdsclient ./xdsclient
	$(HOST_TEST) ./member-agent/internal/traffic/istio -run TestIstiod -count 1 -v -istio "$(CURDIR)/bin"

.PHONY: test-images
test-images: build ## Test image policies with a real registry and real cosign, and measure how soon a deleted image is named
	$(HOST_TEST) -exec "$(CURDIR)/test/images/run.sh" ./test/access -run '^TestImages$$' -count 1 -v -images

.PHONY: test-operators
test-operators: build ## Test standby applications with the real controllers of cert-manager and KEDA
	test/operators/build.sh bin
	$(HOST_TEST) ./standby/controller -run TestRealOperators -count 1 -v -parallel 4 -operators "$(CURDIR)/bin"

.PHONY: test-cloudnativepg
test-cloudnativepg: toolbox build cloudnative-pg ## Test switchover, rollback, drill, failover and removal with the real CloudNativePG operator
	$(GO_TEST) ./test/multikind/scenario -count 1 -timeout 45m -v -run '^TestS(146|147|150)'

.PHONY: test-cells-cli
test-cells-cli: ## Run every command of docs/cells.md against a real hub with simulated databases
	$(HOST_TEST) ./cmd/tripodctl/internal/hubtest -count 1 -v -run TestTraffic/cells -cells

.PHONY: test-capacity
test-capacity: build ## Compare capacity verdicts with kube-scheduler in random fleets, and follow one through a real hub and agent; FLEETS=1000 FIRST=1
	$(HOST_TEST) ./test/multikind/capacity -count 1 -timeout 30m -v -rows -fleets $(or $(FLEETS),1000) -first $(FIRST)
	$(HOST_TEST) ./test/arrive -count 1 -v -run TestCapacity -capacity

.PHONY: test-ceph
test-ceph: toolbox build ## Test the Ceph storage hook with two real Ceph clusters: switchover, power loss, split-brain and resync; CEPH=16 or 18
	$(HOST_TEST) ./test/ceph -count 1 -timeout 20m -v -ceph $(or $(CEPH),16)

.PHONY: test-console
test-console: programs ## Test the console in Chromium: sign-in, permissions, and 500 clusters with 2,000 applications
	$(HOST_TEST) ./test/console -count 1 -timeout 20m -v -browser

.PHONY: test-fault-injection
test-fault-injection: toolbox build ## Inject each fault at each call of backups, restores, volumes and standby applications; make test runs a sample
	TRIPOD_EXHAUSTIVE=1 $(GO_TEST) -count 1 -timeout 30m -run 'EveryStep|WhicheverStep' \
		./backup/controller $(addprefix ./failover/driver/,restore csiaddons hook) ./standby/controller

.PHONY: test-machines
test-machines: toolbox build ## The lab under systemd and cgroup v2 in QEMU, the hub's .deb through a reboot, and the set-up in other roots; ONLY=roots or vm
	@$(MAKE) --no-print-directory release PLATFORMS=linux/amd64 RELEASE_VERSION=0.0.0-test COMPRESSION=0 POSTGRESQL=15
	$(GO) test -c -o bin/ ./test/multikind/lab ./test/multikind/cgroup
	$(if $(filter vm,$(ONLY)),,$(AS_ROOT) test/machines/roots.sh)
	$(if $(filter roots,$(ONLY)),,$(IN_TOOLBOX) test/machines/vm.sh _release/0.0.0-test/*.deb)

.PHONY: test-manifests
test-manifests: build ## Apply, change and delete manifests directly and through the hub, and compare; FOLDER=my/manifests
	$(HOST_TEST) ./test/arrive -count 1 -timeout 0 -v -run TestFolder -folder $(call corpus,manifests)

.PHONY: test-import
test-import: SETS = tests,peers
test-import: toolbox module ## Import real PostgreSQL and MySQL databases under load: prechecks, DDL, a kill at every request, and failovers; needs micromamba
	newer=$$($(IN_TOOLBOX) test/postgresql/programs.sh) && $(GO_TEST) ./internal/imports/postgresql -count 1 -timeout 30m -v -thorough && \
		$(GO_TEST) ./member-agent/effector -count 1 -timeout 20m -v -run '^TestImport' -newer $$newer
	for version in 8.0.33 8.4.2; do programs=$$($(AS_ROOT) test/mysql/programs.sh $$version) && \
		$(AS_ROOT) $(HOST_TEST) ./member-agent/effector -run '^TestMySQLImport' -count 1 -timeout 30m -v -mysql-programs $$programs || exit; done

.PHONY: test-mariadb
test-mariadb: toolbox s3-server ## Real MariaDBs of 10.11 and 11.8 under real guards: losses, restarts, clones, passwords, events, parameters and an upgrade
	newer=$$($(IN_TOOLBOX) test/mariadb/programs.sh) && $(GO_TEST) ./member-agent/effector -run MariaDB -count 1 -parallel 4 -timeout 40m -v -mariadb -newer-mariadb $$newer && \
		$(GO_TEST) ./member-agent/effector -run MariaDB -count 1 -parallel 4 -timeout 40m -v -mariadb -mariadb-programs $$newer

.PHONY: test-mysql
test-mysql: s3-server ## Real MySQL 8.0 and 8.4 under real guards: failures, errant transactions, planned operations and the DDL workload; needs micromamba
	for version in 8.0.33 8.4.2; do programs=$$($(AS_ROOT) test/mysql/programs.sh $$version) && \
		$(AS_ROOT) $(HOST_TEST) ./member-agent/effector -run MySQL -skip '^TestMySQLImport' -count 1 -parallel 3 -timeout 40m -v -mysql-programs $$programs -workload.seeds 1 || exit; done

.PHONY: test-applications
test-applications: toolbox build clients gitea miniflux ## Miniflux, MediaWiki, Gitea and a Java service, from protect to a second protect; ONLY=Gitea; needs micromamba
	$(GO_TEST) ./test/multikind/scenario -count 1 -timeout 1h -v -run '^TestS196$(ONLY)'

.PHONY: test-hardened
test-hardened: SETS = tests
test-hardened: toolbox build clients policy-controller ## Default-deny policies, Pod Security restricted, quotas and a private registry; who can connect after protect
	$(GO_TEST) ./test/multikind/scenario -count 1 -timeout 30m -v -run '^TestS20[89]'

.PHONY: test-mcs
test-mcs: toolbox build mcs-conformance ## Multi-cluster Services in a lab: failures, and the upstream conformance suite, whose report goes to _scenarios/mcs
	$(GO_TEST) ./test/multikind/scenario -count 1 -timeout 30m -v -run '^TestS10[23]'

.PHONY: test-no-false-failover
test-no-false-failover: toolbox build ## Disturb a healthy fleet, in which no primary may move and nothing may be isolated; DURATION=2h SEED=7 PROFILE=Fast
	@lab=$(TRIPOD_LAB_NAME:%=%-)noise; $(MULTIKIND) --name $$lab --profile '$(PROFILE)' noise --duration $(DURATION) --seed $(SEED); code=$$?; \
		$(MULTIKIND) --name $$lab down >/dev/null; exit $$code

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

.PHONY: test-soak
test-soak: DURATION = 2h
test-soak: toolbox build clients miniflux s3-server ## Cells and Miniflux through overlapping faults, releases, slot moves, backups and key rotations; DURATION=2h SEED=7
	$(GO_TEST) ./test/multikind/scenario -count 1 -timeout 0 -v -run '^TestS225' -soak $(DURATION) -soak-seed $(SEED)

# test_with_postgresql BINARIES,ARGUMENTS runs tests with PostgreSQL 15 hidden, so that the guards find another version on the PATH.
test_with_postgresql = $(IN_TOOLBOX) sh -c "mount -t tmpfs none /usr/lib/postgresql && \
	PATH=$(1):\$$PATH POSTGRESQL_PROGRAMS=$(1) go test -vet=off $(TEST_FLAGS) -count 1 -timeout 40m $(2)"
# These tests depend on the version's server log, process titles, wait events or module.
VERSION_TESTS = AcceptsNoConnections|BatchJob|BlockedReplay|PausedReplay|LowerLimit|HangingArchive|FormerPrimaryArchives|FoundAfterATimeout|HoldEveryConnection|Timeline|Patience|Froze|WALArchiveRestores|LostWAL

.PHONY: test-postgresql
test-postgresql: toolbox module s3-server ## Takeovers, a restore and a major upgrade under real guards; then the guards and their module with PostgreSQL 17 and 16; needs micromamba
	newer=$$($(IN_TOOLBOX) test/postgresql/programs.sh) && $(GO_TEST) ./member-agent/effector -count 1 -timeout 20m -v -run 'Take[no]|TakesOver|Archive|Upgrade' -newer $$newer && \
		$(call test_with_postgresql,$$newer,./member-agent/effector -newer $$newer)
	export TRIPOD_EXHAUSTIVE=1; v16=$$($(AS_ROOT) test/postgresql/conda.sh 16.14) && v17=$$($(IN_TOOLBOX) test/postgresql/programs.sh) && for programs in $$v16 $$v17; do \
		$(call test_with_postgresql,$$programs,./failover/guard/postgresql/module) && \
		$(call test_with_postgresql,$$programs,./member-agent/effector -run '$(VERSION_TESTS)') || exit; done

.PHONY: test-feed
test-feed: toolbox module ## 20 failovers of PostgreSQL 17 while pg_recvlogical reads a slot; needs micromamba
	v17=$$($(IN_TOOLBOX) test/postgresql/programs.sh) && $(call test_with_postgresql,$$v17,./member-agent/effector -v -run AChangeFeed -feed-failovers 20 -newer $$v17)

.PHONY: test-rbac
test-rbac: ## A million random (user, rules, request) triples against Kubernetes' RBAC; SEED=7
	$(HOST_TEST) ./hub/apiserver -run TestWhoMayAgreesWithRBAC -triples 1000000 -seed $(SEED) -v -timeout 60m

.PHONY: test-release
test-release: toolbox build clients release $(if $(SHORT),,miniflux) ## Check a release's contents, and install, run and remove it in every way; ONLY=Helm chooses
	@$(MAKE) --no-print-directory deps PACKAGES='skopeo procps'
	$(AS_ROOT) $(HOST_TEST) ./test/install -count 1 -timeout 40m -v -run '$(ONLY)' $(SHORT) -release '$(abspath $(OUT))' -version $(RELEASE_VERSION) -platforms '$(PLATFORMS)'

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
	TRIPOD_EXHAUSTIVE=1 $(GO_TEST) ./member-agent/effector -run Patience -count 1 -v -standstill 70s

.PHONY: test-cells
test-cells: toolbox module ## Move slots between real guards with standbys, through a switchover and failovers
	$(GO_TEST) ./failover/guard/postgresql/internal/cell ./member-agent/effector -run '^TestCells' -count 1 -timeout 20m -v -cells

.PHONY: test-cell-schemas
test-cell-schemas: toolbox build clients go-tpc miniflux ## Split pgbench and TPC-C (S191) and Miniflux into cells, and move random schemas on PostgreSQL 15 and 18; SCHEMAS=500; needs micromamba
	@$(MAKE) --no-print-directory deps PACKAGES='default-jdk-headless libpostgresql-jdbc-java'
	export TRIPOD_EXHAUSTIVE=1; v18=$$($(AS_ROOT) test/postgresql/conda.sh 18.6) && \
		$(GO_TEST) ./failover/internal/cells/cellsim -count 1 -timeout 2h -v -run 'Schemas$$' -schemas $(or $(SCHEMAS),500) && \
		POSTGRESQL_PROGRAMS=$$v18 $(GO_TEST) ./failover/internal/cells/cellsim -count 1 -timeout 2h -v -run 'Schemas$$' -schemas $(or $(SCHEMAS),500) && \
		POSTGRESQL_PROGRAMS=$$v18 $(AS_ROOT) $(HOST_TEST) ./failover/internal/cells/cellsim -count 1 -timeout 1h -v \
			-run 'Miniflux|JDBC|ReportFilter' -applications $(CURDIR)/bin -wait 10m
	$(GO_TEST) ./test/multikind/scenario -count 1 -timeout 1h -v -all -run '^TestS191'

.PHONY: test-verify
test-verify: toolbox module ## Replica verification on real databases: DDL, lag, a promotion, damaged pages, missing rows, an upgrade of the guard
	test/released/build.sh 7db1377
	TRIPOD_OLD_GUARD=$(CURDIR)/bin/released/7db1377/tripod-guard $(GO_TEST) ./member-agent/effector -run '^TestVerify' -count 1 -timeout 30m -v -verify

.PHONY: test-etcd-standby
test-etcd-standby: build bin/etcdutl ## Mirror a Kubernetes cluster's etcd, attest its loss, start a real API server on the standby and join it to the hub
	$(HOST_TEST) ./failover/driver/internal/etcd -run '^TestA(ControlPlane|Snapshot)' -count 1 -v -etcd.etcdutl $(CURDIR)/bin/etcdutl

.PHONY: test-workload
test-workload: toolbox module ## An application and a DBA on real PostgreSQL, MariaDB and MySQL under overlapping faults; SEEDS=50 SEED=1; needs micromamba
	$(GO_TEST) ./member-agent/effector -run 'TestWorkloadOn(PostgreSQL|MariaDB)' -count 1 -v -timeout 0 -workload.seeds 2 -workload.seed $(SEED)
	programs=$$($(AS_ROOT) test/mysql/programs.sh 8.4.2) && $(GO_TEST) ./member-agent/effector -run TestWorkload -count 1 -v -timeout 0 \
		-mysql-programs $$programs -workload.dba -workload.seeds $(SEEDS) -workload.seed $(SEED)
test-workload: SEEDS = 5
test-workload: SEED = 1

# The race detector needs cgo, so these targets compile everything a second time, with the host's C compiler.
# A package is concurrent if its code, apart from its tests, starts a goroutine or uses a lock or an atomic value.
CONCURRENT = $(sort $(dir $(addprefix ./,$(shell git grep -lE '^\s+go [a-z]|"(golang.org/x/)?sync(/[a-z]+)?"$$' -- '*.go' ':!*_test.go' ':!*.pb.go' ':!test/'))))

.PHONY: test-race
test-race test-race-scenarios: SETS = tests
test-race: toolbox build clients ## Run the tests of the concurrent packages with the race detector; IN=./hub/store/... chooses; needs gcc
	CGO_ENABLED=1 $(AS_ROOT) $(HOST_TEST) -race -exec '$(CURDIR)/bin/toolbox run $(SETS) env CGO_ENABLED=0' \
		-count 1 -timeout 90m $(or $(IN),$(CONCURRENT))

# The images contain no C library, so the programs are linked statically. Every scenario fails if a log has a report of the detector.
.PHONY: test-race-scenarios
test-race-scenarios: toolbox build clients ## Lose a center, switch over and lose the hub, with the race detector in hub, agent and guard; needs gcc
	mkdir -p bin/race
	find bin -maxdepth 1 -type f ! -name 'tripod-*' -exec ln -f -t bin/race {} +
	CGO_ENABLED=1 $(GO) build -race -tags netgo,osusergo -ldflags '-w -linkmode external -extldflags -static' -o bin/race/ \
		./cmd/tripod-hub ./cmd/tripod-agent ./cmd/tripod-guard
	TRIPOD_PROGRAMS=$(CURDIR)/bin/race $(GO_TEST) ./test/multikind/scenario -count 1 -timeout 40m -v \
		-run '^Test(S2CenterWithTheHubsLeaderLosesPower|S17PlannedSwitchover|S10AllHubMembersDie)$$'
