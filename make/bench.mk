##@ Benchmarks; each prints one JSON line per row

bench-cell-check bench-size bench-state bench-verify: SETS = tests
bench-failover bench-peers bench-traffic: SETS = peers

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
