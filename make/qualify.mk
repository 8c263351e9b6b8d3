##@ Qualify a commit

# Each checkout has a lab of its own, so that a qualification never removes the lab of a developer or of another checkout.
QUALIFY_LAB = qualify-$(shell pwd -P | git hash-object --stdin | cut -c 1-6)
QUALIFY = bin/qualify -lab $(QUALIFY_LAB) -feature '$(FEATURE)' -only '$(ONLY)' $(if $(RESULTS),-results '$(RESULTS)')

.PHONY: qualify
qualify: check bin/qualify ## Run every test, the stalest first, and record the results; BUDGET=2h FEATURE=cells ONLY='S1|test-mysql' AGAIN=1
	@$(AS_ROOT) $(QUALIFY) -budget '$(or $(BUDGET),0)' $(if $(AGAIN),-again)

.PHONY: qualify-status
qualify-status: bin/qualify ## List every check with its latest result and commit; FEATURE and ONLY choose
	@$(QUALIFY) -status

.PHONY: bin/qualify
bin/qualify:
	@$(GO) build -ldflags '-s -w' -o $@ ./test/qualify

# The qualification calls this after a failure, because a test that was killed leaves its lab behind.
.PHONY: qualify-down
qualify-down:
	@[ ! -x bin/multikind ] || for lab in $(QUALIFY_LAB){,-install,-noise,-store}; do $(MULTIKIND) --name $$lab down >/dev/null || exit; done
