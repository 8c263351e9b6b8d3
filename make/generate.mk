##@ Generate code and pages

# Only these targets need Node.js: what they make for the browser is committed.
WEB := hub/console/web

$(WEB)/node_modules/.package-lock.json: $(WEB)/package-lock.json
	@command -v npm >/dev/null || { echo 'This target needs Node.js 26 or later, with npm.' >&2; exit 1; }
	cd $(WEB) && npm ci --engine-strict

.PHONY: console
console: $(WEB)/node_modules/.package-lock.json ## Generate hub/console/dist from hub/console/web
	cd $(WEB) && node tools/build.js

# make precheck runs the same list, so the cheapest generators come first.
GENERATORS := protobuf console api-code guard-list dashboards performance-page reference scenarios-page

.PHONY: generate
generate: $(GENERATORS) ## Regenerate every generated file and page

# staleness_test PACKAGE,TEST,FLAG runs a test that compares a generated file. With FLAG, the test rewrites the file instead.
# make precheck sets PRECHECK, which omits FLAG. A test that was renamed must not pass by being absent.
staleness_test = output=$$($(GO) test -vet=off -v $(1) -run '^$(2)$$' $(if $(PRECHECK),,$(3)) 2>&1) && [[ $$output = *'--- PASS: $(2) '* ]] || \
	{ echo "$$output"; echo '$(2) in $(1) did not pass. If a file is stale, run `make $@`.'; exit 1; } >&2

.PHONY: protobuf
protobuf: ## Generate the Go code and OpenAPI description of proto/
	./proto/generate.sh

.PHONY: api-code
api-code: ## Generate the deepcopy code and the CRDs
	$(CONTROLLER_GEN) object crd:crdVersions=v1 output:crd:artifacts:config=hub/api/crds paths=./hub/api/v1alpha1

.PHONY: guard-list
guard-list: ## Generate the guard's list of databases
	@$(call staleness_test,./failover/driver/builtin,TestTheGuardsListFollowsThisList,-update)

.PHONY: dashboards
dashboards: ## Generate the Grafana dashboards
	@$(if $(PRECHECK),$(call staleness_test,./deploy/hub/dashboards,TestTheCommittedDashboardsAreCurrent),$(GO) run ./deploy/hub/dashboards deploy/hub/dashboards)

.PHONY: scenarios-page
scenarios-page: ## Generate the tables of docs/scenarios.md
	@$(call staleness_test,./test/multikind/scenario,TestThePageIsOfThisCatalogue,-update-catalogue)

.PHONY: reference
reference: ## Generate docs/reference from the source code
	@$(MAKE) --no-print-directory deps PACKAGES='protobuf-compiler libprotobuf-dev'
	$(GO) run ./test/reference
