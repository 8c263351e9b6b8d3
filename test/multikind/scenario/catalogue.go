package scenario

import "slices"

// Scenario is one disaster that Tripod is judged by, or one promise of the lab
// beside them. The catalogue is what `make scenarios` and docs/scenarios.md show.
type Scenario struct {
	// ID is its number among the disasters (S1), or empty.
	ID string
	// Disaster is what happens, Passes when it counts as survived.
	Disaster, Passes string
	// Proofs are the tests that play it; none when Missing says why.
	Proofs  []Proof
	Missing string
}

// Proof is a test that plays a scenario.
type Proof struct {
	Test string
	// Slice is true when `make test` plays it, too: the whole lab takes no more
	// than 12 minutes there.
	Slice bool
}

// always is a proof that is part of `make test`; sometimes is one that only
// `make scenarios` plays.
func always(test string) Proof    { return Proof{Test: test, Slice: true} }
func sometimes(test string) Proof { return Proof{Test: test} }

// Catalogue lists every scenario in the order of its number, then what the lab
// proves beside them.
func Catalogue() []Scenario { return append(disasters(), beside()...) }

// InSlice is true when `make test` plays the test.
func InSlice(test string) bool {
	for _, s := range Catalogue() {
		for _, p := range s.Proofs {
			if p.Test == test {
				return p.Slice
			}
		}
	}
	return false
}

func disasters() []Scenario {
	return slices.Concat(losses(), singleFailures(), nodeFailures(), operations(), runbooks(), backups(), databases(), adoption(), volumes(),
		standbys(), takeovers(), viewing(), monitoring(), mariadbs(), verifications(), maintenances(), console(), hubOutages())
}

func losses() []Scenario {
	return []Scenario{
		{ID: "S1", Disaster: "a center loses power, the sync copy is good",
			Passes: "automatic; nothing lost, one writer; evidence verified; a pipeline that knows nothing of clusters ends well",
			Proofs: []Proof{always("TestS1CenterLosesPower"), sometimes("TestS1APipelineGoesOnThroughTheLossOfACenter")}},
		{ID: "S2", Disaster: "the center that is lost also holds the hub's leader", Passes: "as S1",
			Proofs: []Proof{always("TestS2CenterWithTheHubsLeaderLosesPower")}},
		{ID: "S3", Disaster: "power loss, only an asynchronous copy is left",
			Passes: "stops, shows the loss, goes on only after an approval that accepts it; loses no more than was shown",
			Proofs: []Proof{sometimes("TestS3OnlyAnAsynchronousCopyLeft")}},
		{ID: "S4", Disaster: "one-way partition: the hub's leader cannot reach a cluster", Passes: "nothing happens",
			Proofs: []Proof{always("TestS4OneWayPartition")}},
		{ID: "S5", Disaster: "link cut between the two sync centers, both reach the third",
			Passes: "no role change; ZeroLoss without a stand-in acknowledges nothing meanwhile; MaxAvailability commits a smaller sync set once",
			Proofs: []Proof{sometimes("TestS5TheLinkBetweenTheSyncCentersIsCut")}},
		{ID: "S6", Disaster: "every shape of a three-center partition", Passes: "one writer at most, nothing lost; only a majority that lost the primary moves it",
			Proofs: []Proof{sometimes("TestS6EveryShapeOfAPartition")}},
		{ID: "S7", Disaster: "a link flaps every 20 s for 10 minutes (three times, unless `-flaps 30` says more)", Passes: "at most one transition",
			Proofs: []Proof{sometimes("TestS7ALinkFlaps")}},
		{ID: "S8", Disaster: "the leader is in the minority when an operator orders a failover", Passes: "the minority refuses, the majority accepts; one run",
			Proofs: []Proof{sometimes("TestS8TheLeaderIsInTheMinority")}},
		{ID: "S9", Disaster: "hub quorum lost, the city is gone",
			Passes: "the minority refuses; recovery needs two signatures; members that return are read-only and rejoin as new",
			Proofs: []Proof{sometimes("TestS9TheCityIsGoneWithTheMajority")}},
		{ID: "S10", Disaster: "all hub members die", Passes: "after the restart nothing is deleted or moved",
			Proofs: []Proof{always("TestS10AllHubMembersDie")}},
		{ID: "S11", Disaster: "hub restored from an old backup", Passes: "read-only; the difference is shown; nothing is deleted; works once approved",
			Proofs: []Proof{sometimes("TestS11TheHubIsRestoredFromAnOldBackup")}},
		{ID: "S12", Disaster: "most clusters silent at once, in several centers", Passes: "the breaker opens; alarm; nothing moves; a person may decide",
			Proofs: []Proof{sometimes("TestS12MostClustersAreSilentAtOnce"), sometimes("TestS12ALossThatHealedUnderTheLeaderBefore")}},
		{ID: "S13", Disaster: "a member was away while placements changed, then returns",
			Passes: "nothing is deleted but what a committed tombstone lists; no role by itself",
			Proofs: []Proof{sometimes("TestS13AMemberWasAwayWhilePlacementsChanged")}},
		{ID: "S14", Disaster: "the agent crash-loops in a healthy cluster", Passes: "no deletion, no failover; the primary goes on without a pause",
			Proofs: []Proof{always("TestS14TheAgentCrashLoops")}},
		{ID: "S15", Disaster: "the old primary returns with sessions that were open before", Passes: "all its writes are refused; it becomes a replica",
			Proofs: []Proof{always("TestS15OldPrimaryReturns")}},
		{ID: "S16", Disaster: "the fence says yes and has done nothing, or times out; or nothing proves that the primary has stopped",
			Passes: "no promotion without an independent proof, or an attestation by two people",
			Proofs: []Proof{sometimes("TestS16TheFenceTimesOut"), sometimes("TestS16TheFenceSaysYesAndDoesNothing"), sometimes("TestS16TwoPeopleAttest")}},
	}
}

func operations() []Scenario {
	return []Scenario{
		{ID: "S17", Disaster: "planned switchover under load, aborted at each step in turn, then done",
			Passes: "zero lost, zero double; an abort leaves the source primary; also when the hub's leader or the target's center dies at a step",
			Proofs: []Proof{always("TestS17PlannedSwitchover"), sometimes("TestS17TheLeaderDiesDuringASwitchover"),
				sometimes("TestS17TheTargetIsLostDuringASwitchover")}},
		{ID: "S18", Disaster: "failback with the center failing again in the hold time",
			Passes: "the hold begins anew, a person's hold is respected, each refusal says why; then home, nothing lost",
			Proofs: []Proof{sometimes("TestS18FailbackAndHolds")}},
		{ID: "S19", Disaster: "drill, and a real disaster during the drill",
			Passes: "replication never pauses, no role moves; the drill gives way; nothing of it is left",
			Proofs: []Proof{sometimes("TestS19Drill")}},
		{ID: "S20", Disaster: "a second failover before the first has settled", Passes: "only a member of the committed sync set takes over, " +
			"or whom people take when the target is lost before it has; epochs grow one by one; nothing lost",
			Proofs: []Proof{sometimes("TestS20ASecondFailoverBeforeTheFirstHasSettled"), sometimes("TestS20TheTargetIsLostBeforeItHasTakenOver")}},
		{ID: "S21", Disaster: "the leader of the hub dies at each step boundary",
			Passes: "one run, one epoch, evidence verified; from the silence on (S17 plays it for switchovers, " +
				"`failover/sim` at every write); while too few centers can confirm the loss nothing moves, and the application says so",
			Proofs: []Proof{sometimes("TestS21TheLeaderDiesDuringAFailover")}},
		{ID: "S22", Disaster: "1,000 applications in dependency order", Passes: "order kept; the one that fails blocks only its dependents, " +
			"which follow when it is fixed; nothing lost (`make bench-engine` runs a center's loss in one process)",
			Proofs: []Proof{sometimes("TestS22AThousandApplicationsInOrder")}},
		{ID: "S23", Disaster: "the target lacks capacity, storage class, image or CRD", Passes: "the preflight names each beforehand; nothing is evicted",
			Proofs: []Proof{sometimes("TestS23TheTargetLacksSomething")}},
		{ID: "S24", Disaster: "the etcd mirror was stopped for an hour of changes, past compaction", Missing: "there is no mirror yet"},
		{ID: "S25", Disaster: "one dead member while the fleet is listed and watched", Missing: "played below the lab, in `hub/view`"},
		{ID: "S26", Disaster: "approver = requester; an approval in somebody else's name", Passes: "refused and audited; nothing moves",
			Proofs: []Proof{always("TestS26ApprovalsThatDoNotCount")}},
		{ID: "S27", Disaster: "one record of the evidence is edited", Passes: "verification fails and names it",
			Proofs: []Proof{always("TestS27EditedEvidenceIsFound")}},
		{ID: "S28", Disaster: "clients cancel, hang up and ask again while the sync standby is cut off, then the primary's center loses power",
			Passes: "as S1; whatever a client was told, found on asking again or read is there",
			Proofs: []Proof{always("TestS28ClientsCancelBeforeTheCenterIsLost")}},
		{ID: "S29", Disaster: "the primary restarts while commits wait for the sync standby, then its center loses power", Passes: "as S28",
			Proofs: []Proof{sometimes("TestS29ThePrimaryRestartsWhileCommitsWait")}},
	}
}

func runbooks() []Scenario {
	return []Scenario{
		{ID: "S30", Disaster: "a failover is rejected, the center returns, and is lost again",
			Passes: "the rejection stands for the first loss; the second loss is answered without a person",
			Proofs: []Proof{sometimes("TestS30ARejectionAnswersOneLoss")}},
		{ID: "S31", Disaster: "the primary's center loses power while an order waits", Passes: "the order ends, and the standby takes over without a person",
			Proofs: []Proof{sometimes("TestS31AnOrderWaitsForAnApprover"), sometimes("TestS31AnOrderIsPaused")}},
		{ID: "S32", Disaster: "hooks after a promotion fail or never answer, then the new primary's center loses power",
			Passes: "the standby joins the sync set meanwhile, and takes over without a person",
			Proofs: []Proof{sometimes("TestS32HooksAfterThePromotion")}},
		{ID: "S33", Disaster: "the first hook of an automatic plan is slow, says no, or needs the lost cluster",
			Passes: "one run of the plan and one idempotency key, also after an edit and under a new leader; an ordered failover goes past the hook",
			Proofs: []Proof{sometimes("TestS33TheFirstHookOfAPlanIsSlow"), sometimes("TestS33AHookSaysNo"), sometimes("TestS33AHookNeedsTheLostCluster")}},
		{ID: "S34", Disaster: "orders meet; a run is deleted, and its name comes again",
			Passes: "the same order is one run, another order is refused; a run under way stays; no word or answer counts for a later run",
			Proofs: []Proof{always("TestS34OrdersMeetAndNamesComeAgain"), sometimes("TestS34ADrillsNameComesAgain")}},
		{ID: "S35", Disaster: "an evacuation is ordered twice, loses its owner, and meets applications that depend on each other",
			Passes: "one run moves the others and names the circle; the garbage collector waits for its end",
			Proofs: []Proof{sometimes("TestS35AnEvacuationBesideACircle")}},
		{ID: "S36", Disaster: "200 clients write, large templates cross a slow line, a full namespace is deleted, and the hub's leader is lost",
			Passes: "one election; no lease late, no database stops, no name unanswered; everything arrives",
			Proofs: []Proof{sometimes("TestS36Overload")}},
	}
}

func databases() []Scenario {
	return []Scenario{
		{ID: "S40", Disaster: "the database gets a new pod template, a new setting with new passwords, or its node is drained",
			Passes: "standbys first, then one switchover; writes pause for 2 s at most; a bad image reaches one copy; nothing lost",
			Proofs: []Proof{sometimes("TestS40ANewTemplateRolls"), sometimes("TestS40ANewSettingRolls"), sometimes("TestS40ADrainRolls")}},
		{ID: "S41", Disaster: "somebody deletes an object that the database needs; the sync standby stands still",
			Passes: "refused with the steps; `tripodctl apps` says for which standby writes wait",
			Proofs: []Proof{always("TestS41ADatabaseIsNotStoppedInSilence")}},
		{ID: "S42", Disaster: "runbooks drill and move a city: in Go, with grpcurl, with curl, in a workflow",
			Passes: "every example of docs/automation.md works as it is written; one key is one run; the pager learns whom to ask",
			Proofs: []Proof{always("TestS42TheRunbooksOfTheManual")}},
		{ID: "S43", Disaster: "the hub's leader loses power while commands follow a run and a pager is down",
			Passes: "every command ends with the run; the hook has one key; every notice arrives",
			Proofs: []Proof{sometimes("TestS43RunbooksOutliveTheLeader")}},
		{ID: "S44", Disaster: "a hook stops a run whose operator is alone; a failover is rejected",
			Passes: "exit codes 3 and 2; a word that would not count is refused; resume tries once; abort ends the run",
			Proofs: []Proof{sometimes("TestS44EveryStateHasAWayOn")}},
	}
}

func beside() []Scenario {
	return []Scenario{
		{Disaster: "a person orders the failover of a healthy application", Passes: "its primary says that it has stopped, then the other one starts",
			Proofs: []Proof{always("TestOrderedFailover")}},
		{Disaster: "SIGKILL to every kind of process in turn", Passes: "healthy again, same data, nothing deleted",
			Proofs: []Proof{sometimes("TestAnyProcessKilled")}},
		{Disaster: "the disk under the hub's leader is full", Passes: "reported with the remedy; no lease is lost",
			Proofs: []Proof{always("TestFullDiskUnderTheHubsLeader")}},
		{Disaster: "a hub member's disk is emptied while the second member is stale and the third is cut off",
			Passes: "no leader until the third is back; `hub status` names the emptied member and exits with 2; " +
				"the hub heals by itself, and every member has every object",
			Proofs: []Proof{sometimes("TestEmptiedDiskUnderAHubMember")}},
		{Disaster: "a hub member's disk is put back from an old copy", Passes: "the member is filled anew without a person, and every member has every object",
			Proofs: []Proof{sometimes("TestOldCopyUnderAHubMember")}},
		{Disaster: "a placement wants a Secret that the cluster has, and is deleted while the cluster is away",
			Passes: "the Secret is untouched until a person lets it be adopted; the claim stays, is listed, and serves the next placement",
			Proofs: []Proof{sometimes("TestAPlacementLeavesDataAndWhatIsNotItsOwn")}},
		{Disaster: "a team without a right in the whole hub moves its database",
			Passes: "refused without a right to the clusters; with it the plan's Job runs, nothing is lost, and the team verifies the report",
			Proofs: []Proof{sometimes("TestATeamMovesItsOwnApplication")}},
		{Disaster: "bad input: placements, datasets, tokens, hub members", Passes: "refused with the remedy; nothing moves",
			Proofs: []Proof{always("TestBadInput")}},
		{Disaster: "kubectl through the gateway and the fleet", Passes: "as on a cluster of its own",
			Proofs: []Proof{always("TestGateway")}},
		{Disaster: "one of a cluster's two worker nodes loses power",
			Passes: "the other nodes stay Ready; a pod with a claim waits for its node, and finds its data there",
			Proofs: []Proof{sometimes("TestAClaimStaysOnItsNode")}},
		{Disaster: "a cluster on the hub's store in etcd's place, the store killed", Passes: "nothing is lost, what is deleted is gone",
			Proofs: []Proof{sometimes("TestAClusterOnTheHubsStore")}},
	}
}
