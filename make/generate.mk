##@ Generate code and pages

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
