##@ Benchmarks; each prints one JSON line per row. ONLY selects rows, ROUNDS repeats them, and BENCH holds further options

# test/bench/benchmarks.go says what each benchmark needs and how it starts.
RUN_BENCH = @bin/bench $(@:bench-%=%) $(if $(ONLY),--only '$(ONLY)') $(if $(filter command environment,$(origin ROUNDS)),--rounds $(ROUNDS)) $(BENCH_RECORD)

.PHONY: bin/bench bin/measure go-settings
bin/bench:
	@$(GO) build -ldflags -w -o $@ ./test/bench

bin/measure:
	$(GO) build -ldflags -w -o $@ ./test/bench/measure

go-settings:
	@printf '%s\n' 'CGO_ENABLED=$(CGO_ENABLED)' 'GOFLAGS=$(GOFLAGS)'

.PHONY: bench
bench: bin/bench ## List all benchmarks and the options of their runner, bin/bench
	@bin/bench list && echo && bin/bench help

.PHONY: performance
performance: bin/bench ## Run a benchmark, record it in docs/data/benchmarks.csv and generate the page; OF=bench-store
	@$(MAKE) --no-print-directory bench-$(patsubst bench-%,%,$(or $(OF),$(error name a benchmark: make performance OF=bench-store))) BENCH_RECORD=--record

.PHONY: performance-page
performance-page: ## Generate docs/performance.md from docs/data/benchmarks.csv
	@$(GO) run ./test/bench page

# Every benchmark of `make bench` has a target. Those below have help texts or variables of their own.
bench-%: bin/bench
	$(RUN_BENCH) $(BENCH)

.PHONY: bench-failover
bench-failover: bin/bench ## Single failures beside Patroni, failovers and switchovers, then bench-peers; ROUNDS=3 ONLY='crash|hang' PATRONI=false
	$(RUN_BENCH) $(if $(PATRONI),--patroni=$(PATRONI)) $(BENCH)

.PHONY: bench-overload
bench-overload: bin/bench ## Twice the survivors' capacity, planted dependencies, and change feeds during failovers
	$(RUN_BENCH) $(BENCH)

.PHONY: bench-size
bench-size: bin/bench ## Takeover, clone, drill, switchover and failover of a large database; needs 60 GB of disk; TAKEN=20480 COPIED=8192 (MB) CLIENTS=2000 LOG=20 (MB/s)
	$(RUN_BENCH) $(TAKEN:%=-taken-over=%) $(COPIED:%=-copied=%) $(CLIENTS:%=-clients=%) $(LOG:%=-log=%) $(BENCH)

.PHONY: bench-verify
bench-verify: bin/bench ## Find one changed row while clients write, in both database families; MB=1024
	$(RUN_BENCH) $(MB:%=-verify-bench=%) $(BENCH)

bench-applications: ## Miniflux, HikariCP and pgbench beside Patroni behind HAProxy, then bench-cronjobs; ONLY='throughput|recovery' ROUNDS=4
bench-cell-check: ## The throughput of a transfer with and without a cell's ownership check
bench-cell-simulation: ## Simulated moves with faults, and with 100 cells
bench-cells: ## Three cells during moves and faults; ONLY='commit|move|lost-center|check|faults' BENCH="--moves 5 --faults 7"
bench-cronjobs: ## Simulated schedules of a CronJob during faults
bench-engine: ## The failover engine in one process: the loss of a center with 1,000 and 10,000 applications
bench-gateway: ## Gateway and tunnel beside a bare proxy and TLS; ONLY='^tunnel/'
bench-idle: ## CPU time of hub, agent and guard in a lab at rest; BENCH="--applications 500"
bench-isolation: ## Isolation, inspection and capacity beside Kubernetes' probes, node controller and scheduler; DURATION=10m of noise
bench-mass-failover: ## 1,000 applications move in the lab, beside release 3a31c92 (S22)
bench-mirror: ## The etcd mirror; ONLY='first-copy|lag|memory|faults|switchover' BENCH="-etcd.keys 10000"
bench-mirror-lab: ## The etcd mirror's switchover in the lab (S24)
bench-noise: ## False failovers and isolations during disturbances; DURATION=2h
bench-peers: ## Six disasters beside Patroni, pgbench beside plain PostgreSQL, and MySQL beside Group Replication; ONLY='cut/' or ONLY=mysql/
bench-placement: ## Objects through hub and agent beside direct writes; ONLY=burst BENCH="--unit 100"
bench-pooler: ## Switchovers while HikariCP and pgbench write through the pooler; ROUNDS=100
bench-region: ## The loss and the evacuation of a region at real distances
bench-release: ## Release orders beside Deployments, Argo Rollouts and Ansible; ONLY='overhead|one-cluster|bad-image|lossless|in-place|chart|hosts' BENCH="--releases 20"
bench-restore: ## Archiving and restores beside plain PostgreSQL with pgBackRest; needs micromamba and 40 GB of disk; ONLY='journal|lag|size|cells' or ONLY=mysql
bench-state: ## A change of a standby application beside a direct write; ONLY=/10-objects/
bench-store: ## The hub's store beside etcd; ONLY=put/3
bench-takeover: ## Time without writes while a MySQL or MariaDB is taken over, empty and with 2 GiB; needs micromamba
bench-takeover-lab: ## The same takeovers in the lab (S144); needs micromamba
bench-traffic: ## Route changes and a lost center; ONLY='proof|scale'
bench-view: ## The agent in a large cluster, and the view at size; ONLY='^agent/' BENCH="--pods 3000"
