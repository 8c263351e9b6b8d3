package main

import (
	"cmp"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"time"

	"tripod.dev/tripod/test/multikind/scenario"
)

// check is one unit of the qualification: a make target, a part of one, or one test of a lab scenario.
type check struct {
	// name is the key of its result. For a scenario, it is the name of the test.
	name string
	// target is empty for a scenario, and variables select a part of the target.
	target    string
	variables []string
	features  []string
	// estimate is its duration on two cores, until a result has the real one.
	estimate time.Duration
	// scenario is nil for a target.
	scenario *scenario.Scenario
}

const (
	// wholeSuite is the target that runs or skips every Go test.
	wholeSuite       = "test"
	scenarioPackage  = "test/multikind/scenario"
	scenarioEstimate = 3 * time.Minute
	// simulationSeeds is the default of `make simulate`, which takes hours. An interrupted run repeats only one part.
	simulationSeeds = 100_000
	seedsPerPart    = 10_000
)

func target(name string, minutes time.Duration, features ...string) check {
	return check{name: name, target: name, features: features, estimate: minutes * time.Minute}
}

// simulationParts divides the seeds of `make simulate` among checks.
func simulationParts() []check {
	var parts []check
	for i := range simulationSeeds / seedsPerPart {
		part := target("simulate", 25, "failover", "region")
		part.name = fmt.Sprintf("simulate-%02d", i+1)
		part.variables = []string{fmt.Sprint("FIRST=", i*seedsPerPart+1), fmt.Sprint("SEEDS=", seedsPerPart)}
		parts = append(parts, part)
	}
	return parts
}

// targets lists the make targets of the qualification. A test compares it with the Makefile.
func targets() []check {
	return append([]check{
		target("test-exhaustive", 110, "failover", "hub", "placement", "postgresql", "access"),
		target("test-race", 60, "race"),
		target("test-race-scenarios", 20, "race"),
		target("simulate-cells", 5, "cells"),
		target("simulate-cronjobs", 1, "placement", "failover"),
		target("simulate-orders", 15, "releases"),
		target("fuzz", 28, "access", "cells", "mariadb", "mysql", "releases"),
		target("test-access", 30, "access"),
		target("test-autoscaling", 10, "placement"),
		target("test-capacity", 10, "isolation"),
		target("test-cells", 10, "cells"),
		target("test-cell-schemas", 60, "cells"),
		target("test-cells-cli", 3, "cells"),
		target("test-ceph", 20, "volumes"),
		target("test-charts", 30, "placement", "releases"),
		target("test-console", 10, "console"),
		target("test-etcd-standby", 5, "etcd"),
		target("test-fault-injection", 15, "backups", "volumes"),
		target("test-feed", 6, "postgresql"),
		target("test-images", 5, "releases"),
		target("test-import", 45, "postgresql", "mysql"),
		target("test-install", 10, "install"),
		target("test-istio", 15, "traffic"),
		target("test-machines", 15, "install"),
		target("test-manifests", 10, "placement"),
		target("test-mariadb", 40, "mariadb"),
		target("test-model", 2, "failover"),
		target("test-mysql", 60, "mysql"),
		target("test-no-false-failover", 13, "failover", "isolation"),
		target("test-oldest-kubernetes", 25, "install"),
		target("test-operators", 15, "volumes"),
		target("test-overload", 20, "hub"),
		target("test-postgresql", 30, "postgresql", "region"),
		target("test-quick", 5, "install"),
		target("test-rbac", 5, "access"),
		target("test-release", 60, "install"),
		target("test-robustness", 20, "hub"),
		target("test-robustness-bugs", 15, "hub"),
		target("test-soak", 140, "soak"),
		target("test-stalled-transfers", 5, "postgresql"),
		target("test-verify", 15, "postgresql", "mariadb"),
		target("test-workload", 60, "postgresql", "mariadb", "mysql"),
	}, simulationParts()...)
}

// subsetTargets only select tests that the plan has anyway: the first is a part of `make test`, and the others run scenarios.
var subsetTargets = []string{"test-unit", "test-applications", "test-cloudnativepg", "test-hardened", "test-mcs"}

// notTests matches the test functions that are benchmarks or tools. They are skipped unless a flag asks for them.
var notTests = regexp.MustCompile(`^Test(Bench.*|Cost.*|KeepFleet|Replay)$`)

// fullPlan returns every check. Scenarios of one feature are adjacent, so that they can share a lab.
func fullPlan() []check {
	plan := []check{target(wholeSuite, 20)}
	for _, s := range scenario.ByFeature() {
		for _, proof := range s.Proofs {
			plan = append(plan, check{name: proof.Test, features: []string{s.Feature()}, estimate: scenarioEstimate, scenario: &s})
		}
	}
	return append(plan, targets()...)
}

func featuresOf(plan []check) []string {
	names := map[string]bool{}
	for _, c := range plan {
		for _, feature := range c.features {
			names[feature] = true
		}
	}
	return slices.Sorted(maps.Keys(names))
}

// aliases returns the names by which a user can select the check.
func (c check) aliases() []string {
	if c.scenario != nil {
		return []string{c.name, cmp.Or(c.scenario.ID, c.name)}
	}
	return []string{c.name, c.target}
}

// selectChecks limits the plan to a feature, and to the checks whose name, target or scenario number matches a pattern. Both may be empty.
func selectChecks(plan []check, feature, only string) ([]check, error) {
	feature = strings.ToLower(strings.TrimSpace(feature))
	if known := featuresOf(plan); feature != "" && !slices.Contains(known, feature) {
		return nil, fmt.Errorf("there is no feature %q: choose one of %s", feature, strings.Join(known, ", "))
	}
	if _, err := regexp.Compile(only); err != nil {
		return nil, fmt.Errorf("the selection %q is not a regular expression: %w", only, err)
	}
	pattern := regexp.MustCompile("(?i)^(" + only + ")$")
	selected := slices.DeleteFunc(slices.Clone(plan), func(c check) bool {
		named := only == "" || slices.ContainsFunc(c.aliases(), pattern.MatchString)
		return !named || feature != "" && !slices.Contains(c.features, feature)
	})
	if len(selected) == 0 {
		return nil, fmt.Errorf("no check matches %q: `make qualify-status` lists their names", only)
	}
	return selected, nil
}
