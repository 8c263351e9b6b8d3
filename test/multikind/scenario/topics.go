package scenario

import (
	"cmp"
	"math"
	"slices"
	"strconv"
	"strings"
)

// topics are the sections of the catalogue, each with the feature by which `make qualify` selects it.
// A scenario is listed by its ID, or by its first test if it has no ID.
var topics = []struct{ title, feature, scenarios string }{
	{"A data center loses power", "failover", "S1 S2 S3 S20 S28 S29 S91 S170 S171 S226"},
	{"The network is partitioned", "failover", "S4 S5 S6 S7 S8 S12 S13 S85 S173 S174 S177"},
	{"A database, node, disk or agent fails", "failover", "S14 S80 S81 S88 S89 S90 S92 S172 S175 S176 S178 TestAnyProcessKilled TestAClaimStaysOnItsNode"},
	{"Split brain is prevented", "failover", "S15 S16 TestOrderedFailover"},
	{"The hub fails", "hub",
		"S10 S11 S21 S36 S83 S84 TestFullDiskUnderTheHubsLeader TestEmptiedDiskUnderAHubMember TestOldCopyUnderAHubMember TestAClusterOnTheHubsStore"},
	{"A region is lost", "region", "S9 S151 S152 S153 S154 S155 S156 S157"},
	{"Cells", "cells", "S107 S108 S190 S191 S212"},
	{"Everything at once", "soak", "S225"},
	{"Switchovers, drills and maintenance", "runs", "S17 S18 S19 S23 S40 S41 S86 S200"},
	{"Approvals, plans and automation", "runs", "S22 S26 S27 S30 S31 S32 S33 S34 S35 S42 S43 S44 TestATeamMovesItsOwnApplication"},
	{"Faulty pods and nodes", "isolation", "S130 S131 S132 S133 S134 S135 S136 S222 S223 S224"},
	{"Volumes and standby applications", "volumes", "S50 S51 S52 S53 S54 S55 S124 S125 S126 S127 S128"},
	{"Backups", "backups", "S56 S57 S58 S59 S120 S121 S203 S210 S211 S213"},
	{"Adopting, upgrading and removing Tripod", "install", "S47 S227 S228 S229 S48 S49 S63 S64 S65 S148 S149 S193 S204 S205"},
	{"Hardened clusters", "install", "S208 S209"},
	{"Other projects' applications", "applications", "S192 S196"},
	{"CloudNativePG", "cloudnativepg", "S146 S147 S150"},
	{"MariaDB", "mariadb", "S70 S71 S72 S79"},
	{"MySQL", "mysql", "S140 S141 S142 S143 S144"},
	{"etcd", "etcd", "S24"},
	{"DNS, Services and gateways", "traffic", "S68 S100 S101 S102 S103 S104 S105 S106 S194 S219 S220 S221"},
	{"Console, search and monitoring", "console", "S60 S62 S69 S93 S195"},
	{"Access to clusters", "access", "S61 TestGateway"},
	{"Releases", "releases", "S109 S110 S111 S112 S113 S114 S115 S116 S117 S118 S119 S214 S215 S216 S217 S218"},
	{"Placement", "placement", "TestAPlacementLeavesDataAndWhatIsNotItsOwn"},
	{title: "Other scenarios", feature: "other"},
}

// programs lists the scenarios that need another project's program, by the make target that builds it.
var programs = []struct{ target, scenarios string }{
	{"blackbox-exporter", "S177"},
	{"cloudnative-pg", "S146 S147 S150"},
	{"flux", "S203"},
	{"gitea", "S196"},
	{"go-tpc", "S191"},
	{"image-tools", "S223"},
	{"mcs-conformance", "S103"},
	{"miniflux", "S195 S196 S200 S225"},
	{"otelcol", "S222"},
	{"otlp-receiver", "S69"},
	{"policy-controller", "S200 S208 S209 S211 S213"},
	{"s3-server", "S210 S211 S212 S213 S225"},
	{"velero", "S56 S57 S58 S59 S62 S120 S121 S203"},
}

// Feature is the name by which `make qualify` selects the scenario.
func (s Scenario) Feature() string { return topics[topicOf(s)].feature }

// Programs returns the make targets that the scenario needs in addition to those of `make test`.
func (s Scenario) Programs() (targets []string) {
	for _, p := range programs {
		if s.isIn(p.scenarios) {
			targets = append(targets, p.target)
		}
	}
	return targets
}

// ByFeature returns the catalogue in the order of docs/scenarios.md, in which the scenarios of a feature are adjacent.
func ByFeature() []Scenario { return sortedByTopic(Catalogue()) }

func (s Scenario) isIn(list string) bool {
	return len(s.Proofs) > 0 && slices.Contains(strings.Fields(list), cmp.Or(s.ID, s.Proofs[0].Test))
}

// topicOf returns an index into topics. A scenario that no topic lists belongs to the last one.
func topicOf(s Scenario) int {
	for i, topic := range topics {
		if s.isIn(topic.scenarios) {
			return i
		}
	}
	return len(topics) - 1
}

// sortedByTopic orders the scenarios of a topic by number, and puts those without a number last.
func sortedByTopic(scenarios []Scenario) []Scenario {
	number := func(s Scenario) int {
		n, err := strconv.Atoi(strings.TrimPrefix(s.ID, "S"))
		if err != nil {
			return math.MaxInt
		}
		return n
	}
	return slices.SortedStableFunc(slices.Values(scenarios), func(a, b Scenario) int {
		return cmp.Or(cmp.Compare(topicOf(a), topicOf(b)), cmp.Compare(number(a), number(b)))
	})
}
