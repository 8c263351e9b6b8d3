# Former names.
.PHONY: arrive arrive-releases compat differential every-step mariadb noise overload patience rights robustness robustness-bugs workload
arrive: test-manifests
arrive-releases: test-charts
compat: test-oldest-kubernetes
differential: test-rbac
every-step: test-fault-injection
mariadb: test-mariadb
noise: test-no-false-failover
overload: test-overload
patience: test-stalled-transfers
rights: test-access
robustness: test-robustness
robustness-bugs: test-robustness-bugs
workload: test-workload
