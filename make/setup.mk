##@ Set-up, which the targets above run when they need it

.PHONY: check
check: ## Report what this machine lacks for the lab, and ask for sudo once
	@test/host/check.sh $(if $(findstring tests,$(SETS)),test,demo)
	@$(AS_ROOT) --ask $$PPID

.PHONY: toolbox
toolbox: check ## Unpack the programs that the lab needs into ~/.cache/tripod; SETS=tests adds the databases
	@$(GO) build -ldflags -w -o bin/ ./test/toolbox
	@bin/toolbox prepare $(SETS)
	@gcc -E -include stdio.h -x c /dev/null >/dev/null 2>&1 || { bin/toolbox prepare compiler && $(IN_TOOLBOX),compiler $(BUILD_MODULES); }

# Only maintainers' targets install packages: releases, generated code and the browser.
.PHONY: deps
deps:
	@missing=""; for p in $(PACKAGES); do dpkg-query -W -f='$${Status}' $$p 2>/dev/null | grep -q 'ok installed' || missing="$$missing $$p"; done; \
	[ -n "$$missing" ] || exit 0; \
	command -v apt-get >/dev/null || { echo "this target needs Debian or Ubuntu, with:$$missing" >&2; exit 1; }; \
	echo "installing with apt:$$missing"; \
	$(AS_ROOT) sh -c "apt-get update -qq && DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-remove --no-install-recommends $$missing >/dev/null"

.PHONY: clients
clients: prometheus s3-server traefik ## Build the third-party clients that the tests use (Helm, grpcurl, a sample aggregated API)
	cd test/clients && $(GO) build -o ../../bin/ tool

# unpack_binaries copies binaries of a toolbox set into bin/, unless the first is there.
unpack_binaries = [ -x bin/$(firstword $(2)) ] || { mkdir -p bin && work=$$(mktemp -d) && trap 'rm -rf $$work' EXIT && \
	$(GO) run ./test/toolbox unpack $(1) $$($(GO) env GOARCH) $$work && install $(addprefix $$work/usr/bin/,$(2)) bin/; }

.PHONY: blackbox-exporter
blackbox-exporter:
	@$(call unpack_binaries,$@,prometheus-blackbox-exporter)

.PHONY: prometheus
prometheus: ## Put the toolbox's prometheus and promtool into bin/, for the tests of alerts and dashboards
	@$(call unpack_binaries,$@,promtool prometheus)

.PHONY: traefik
traefik: ## Put conda-forge's Traefik into bin/, for the lab's gateways; needs micromamba, mamba, conda or Traefik 3.7 on the PATH
	@test/toolbox/traefik.sh bin/traefik

bin/etcdutl:
	@test/toolbox/etcd.sh $@

.PHONY: s3-server
s3-server:
	cd test/multikind/velero && $(GO) build -ldflags '-s -w' -o ../../../bin/ github.com/versity/versitygw/cmd/versitygw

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
