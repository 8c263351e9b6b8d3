#!/usr/bin/env bash
# packages.sh untimed|timed prints one of the two groups of packages that `make test` runs without a lab.
# Untimed tests have no deadline, so they can share the processor with a lab. Timed tests start servers or wait for real time.
set -euo pipefail
module=tripod.dev/tripod
# A package is timed if its tests import one of these, unless it only simulates time.
timed_imports="time|context|net|net/http/httptest|os/exec|$module/test/(hubprocess|multikind/kubeapi)|$module/hub/store/storetest"
simulations="failover|failover/sim|placement/internal/release/order|standby"
# The slowest packages start first, so that none is left to run alone at the end.
slowest="member-agent/effector test/security test/access hub/store test/released/stored member-agent/internal/traffic/gatewayapi hub/apiserver hub"
slowest+=" cmd/tripodctl/internal/hubtest test/manual/tasks placement/controller test/arrive test/robustness standby/controller"
# The Makefile runs the scenarios with other arguments.
separate=test/multikind/scenario

"${GO:-go}" list -f '{{if or .TestGoFiles .XTestGoFiles}}{{.ImportPath}} {{join .TestImports " "}} {{join .XTestImports " "}} {{end}}' ./... |
	awk -v group="$1" -v module="$module" -v imports=" ($timed_imports) " -v simulations="^$module/($simulations)\$" \
		-v slowest="$slowest" -v separate="^$module/($separate)\$" '
		BEGIN { for (i = 1; i <= split(slowest, names); i++) { first[module "/" names[i]]; if (group == "timed") print module "/" names[i] } }
		$1 ~ separate || $1 in first { next }
		($0 ~ imports && $1 !~ simulations) == (group == "timed") { print $1 }'
