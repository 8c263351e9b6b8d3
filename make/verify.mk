include make/generate.mk

##@ Check the source code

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
