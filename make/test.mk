##@ Test

# The effector's tests take longest, so they start first. They mostly wait, so one more package runs than there are cores.
UNIT = $(GO_TEST) -p $$(($$(nproc) + 1)) ./member-agent/effector $$($(GO) list ./... | grep -v -e '/member-agent/effector$$' -e /test/multikind/scenario -e /test/released/stored) -timeout 40m
# What releases have stored is opened with the programs in bin, which Go's cache of results does not see.
STORED = TRIPOD_PROGRAMS=$(CURDIR)/bin $(GO_TEST) ./test/released/stored -count 1

.PHONY: test
test: toolbox build clients ## Run the unit, conformance and simulation tests, then a subset of the lab scenarios
	$(UNIT)
	$(STORED)
	$(GO_TEST) ./test/multikind/scenario -count 1 -timeout 40m -v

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
