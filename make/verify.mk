##@ Check the source code

.PHONY: precheck
precheck: check-format check-generated check-source check-compile ## Check formatting, generated files and the manual, and compile all tests; about a minute with a warm cache

.PHONY: verify
verify: precheck lint check-modules ## Run precheck and lint, and check that the Go modules are tidy

.PHONY: check-format
check-format: $(WEB)/node_modules/.package-lock.json
	@echo 'checking formatting'
	@files=$$(git ls-files --cached --others --exclude-standard '*.go' | grep -vxFf <(git ls-files --deleted) | xargs -n 500 -P 4 "$$($(GO) env GOROOT)/bin/gofmt" -l) && \
		{ [ -z "$$files" ] || { echo 'Some Go files are not formatted. Run: gofmt -w' $$files >&2; exit 1; }; }
	@cd $(WEB) && npm run --silent check-format || { echo 'Run: npm --prefix $(WEB) run format' >&2; exit 1; }

.PHONY: check-generated
check-generated:
	@test/sourcecheck/unchanged.sh $(GENERATORS)

.PHONY: check-source
check-source:
	@echo 'checking the manual and the source rules'
	@$(GO) test -vet=off ./test/sourcecheck ./test/manual

# go list -export compiles the packages and their tests into Go's cache, where make test finds them, and links nothing.
# The other nested modules wrap large third-party programs, and are compiled by the targets that use them.
.PHONY: check-compile
check-compile: $(WEB)/node_modules/.package-lock.json
	@echo 'compiling all packages and tests'
	@cd $(WEB) && npm run --silent check
	@for module in . test/multikind/coredns test/multikind/otlpreceiver; do \
		ignored=$$($(GO) -C $$module list -test -export -f '{{range .IgnoredGoFiles}}{{$$.Dir}}/{{println .}}{{end}}' ./...) || exit; \
		! grep '_test\.go$$' <<<"$$ignored" | grep -v '_linux_test\.go$$' || \
			{ echo 'A build constraint hides these tests from the compiler. Select them with a flag instead.' >&2; exit 1; }; \
	done

.PHONY: phrase-limits
phrase-limits: ## Lower the number of phrases that each test file may match, after tests were converted or moved
	$(GO) test -vet=off ./test/sourcecheck -run TestPhraseMatchesDoNotGrow -update

.PHONY: check-modules
check-modules:
	cd test/multikind/coredns && $(GO) vet ./...
	@for module in . test/multikind/{coredns,mcsconformance,policycontroller,storage/sidecars}; do \
		$(GO) -C $$module mod tidy -diff || { echo "$$module/go.mod is not tidy. Run: go -C $$module mod tidy" >&2; exit 1; }; \
	done

.PHONY: vulncheck
vulncheck: ## Look for known vulnerabilities in the code that the binaries can reach; needs access to vuln.go.dev
	$(GO) run golang.org/x/vuln/cmd/govulncheck@$(GOVULNCHECK_VERSION) ./cmd/...

.PHONY: lint
lint: $(GOLANGCI_LINT) ## Check import rules, size limits and common mistakes
	$(GOLANGCI_LINT) run ./...

$(GOLANGCI_LINT):
	GOBIN=$(CURDIR)/bin $(GO) install github.com/golangci/golangci-lint/v2/cmd/golangci-lint@$(GOLANGCI_LINT_VERSION)
	mv bin/golangci-lint $@
