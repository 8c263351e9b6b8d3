##@ Test

# Less garbage collection saves processor time in the linker and in the API servers that the tests start.
UNIT_TEST = GOGC=300 $(GO_TEST) -json -timeout 40m
UNTIMED_TESTS = packages=$$(test/packages.sh untimed) && $(UNIT_TEST) -p 1 $$packages
# These tests mostly wait, so more of them run than there are cores.
TIMED_TESTS = packages=$$(test/packages.sh timed) && \
	TRIPOD_PROGRAMS=$(CURDIR)/bin $(UNIT_TEST) -p $$(($$(nproc) + 3)) -parallel $$(($$(nproc) + 1)) $$packages
# The scenarios leave a core idle, which builds the timed tests and their clients. Their own stage builds the rest, and reports an error.
BUILD_CLIENTS = flock bin $(MAKE) --silent clients
PREPARE_TIMED_TESTS = { nice $(BUILD_CLIENTS); nice $(GO) list -p 1 -test -export $$(test/packages.sh timed); } >/dev/null 2>&1 || true
# The scenarios of cells and MySQL need labs of their own. They run apart, so that all others share one.
OWN_LABS := ^TestS(140|151)[A-Z]
LAB_TEST = $(GO_TEST) -json ./test/multikind/scenario -count 1 -timeout 30m
LAB_TESTS = $(LAB_TEST) -skip '$(OWN_LABS)' || failed=1; $(WITH_MYSQL) $(LAB_TEST) -run '$(OWN_LABS)'

# The reporter runs its arguments at the same time. The variables keep their quotes on the way through the environment.
REPORT = bin/testreport $(filter -json,$(TEST_FLAGS))
test: export TIMED_STAGE = $(BUILD_CLIENTS) && $(TIMED_TESTS) && [ -z "$$failed" ]
test: export UNTIMED_STAGE = $(UNTIMED_TESTS) && { $(PREPARE_TIMED_TESTS); }
test-unit: export TIMED_STAGE = $(TIMED_TESTS)
test-unit: export UNTIMED_STAGE = $(UNTIMED_TESTS)
test: export LAB_STAGES = $(LAB_TESTS) || failed=1

.PHONY: bin/testreport
bin/testreport:
	@$(GO) build -ldflags '-s -w' -o $@ ./test/testreport

.PHONY: test
test: toolbox build traefik bin/testreport ## Run one lab scenario for each main feature, and the unit, conformance and simulation tests
	@$(REPORT) "$$LAB_STAGES; $$TIMED_STAGE" "$$UNTIMED_STAGE"

.PHONY: test-unit
test-unit: toolbox build clients bin/testreport ## Run the tests that need no lab
	@$(REPORT) "$$TIMED_STAGE" "$$UNTIMED_STAGE"

# make test-quick omits the packages whose tests import one of SERVERS, and the SLOW ones, which start databases, hubs or other programs.
SERVERS := kubeapi|hubprocess|storefleet|multikind/lab
SLOW := member-agent/effector|failover/(sim|controller|guard/postgresql/module)|cmd/tripodctl/internal/cli/takeover|deploy/hub/dashboards
SLOW := $(SLOW)|hub/(apiserver|session|store|store/(clientcases|conformance|dbfile|etcdapi))|test/(multikind/(storage|traffic)|released/goapi|robustness.*)

.PHONY: test-quick
test-quick: ## Unit tests that need no lab, no root and no other program
	$(HOST_TEST) -short $$($(GO) list -f '{{if or .TestGoFiles .XTestGoFiles}}{{.ImportPath}} {{.TestImports}} {{.XTestImports}}{{end}}' ./... | \
		grep -vE '$(SERVERS)' | cut -d ' ' -f 1 | grep -vE '^tripod.dev/tripod/($(SLOW))$$')

# A release is compiled with other flags. This target keeps the tests' flags, so that Kubernetes is not compiled again.
.PHONY: test-install
test-install: ## Run CI's subset of test-release: this machine's platform and one installation method
	@$(MAKE) --no-print-directory test-release PLATFORMS=$(NATIVE) RELEASE_VERSION=0.0.0-test COMPRESSION=0 POSTGRESQL=15 SHORT='-short -skip Vendors' \
		RELEASE_GOFLAGS='$(GOFLAGS)'

.PHONY: shell
shell: toolbox ## Start a root shell with the toolbox's programs, to run single tests
	@$(IN_TOOLBOX) bash --norc

.PHONY: test-exhaustive
test-exhaustive: toolbox build clients ## Run every seed and variant of the tests that make test only samples
	TRIPOD_EXHAUSTIVE=1 $(GO_TEST) -count 1 -timeout 120m $(sort $(dir $(addprefix ./,$(shell git grep -l '"tripod.dev/tripod/test/exhaustive"' -- '*_test.go'))))
