package scenario

import "slices"

// Scenario is one failure that the lab tests, or another guarantee that it
// checks. The catalogue is what `make scenarios` and docs/scenarios.md show.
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
		standbys(), takeovers(), viewing(), monitoring(), mariadbs(), verifications(), maintenances(), console(), hubOutages(),
		multiClusterServices(), gatewayRoutes())
}

func losses() []Scenario {
	return []Scenario{
		{ID: "S1", Disaster: "A center loses power while the synchronous standby is healthy",
			Passes: "Failover is automatic, loses nothing and leaves verified evidence. A deployment pipeline that is unaware of clusters " +
				"succeeds.",
			Proofs: []Proof{always("TestS1CenterLosesPower"), sometimes("TestS1APipelineGoesOnThroughTheLossOfACenter")}},
		{ID: "S2", Disaster: "A center with both the primary and the hub leader loses power",
			Passes: "Failover is automatic, loses nothing and leaves verified evidence.",
			Proofs: []Proof{always("TestS2CenterWithTheHubsLeaderLosesPower")}},
		{ID: "S3", Disaster: "A center loses power, and only an asynchronous replica remains",
			Passes: "The run shows the possible loss and waits for an approval. The actual loss is no larger.",
			Proofs: []Proof{sometimes("TestS3OnlyAnAsynchronousCopyLeft")}},
		{ID: "S4", Disaster: "A one-way partition separates the hub leader from a cluster",
			Passes: "Nothing changes.",
			Proofs: []Proof{always("TestS4OneWayPartition")}},
		{ID: "S5", Disaster: "The link between the primary's and the synchronous standby's centers is cut; both reach the third center",
			Passes: "No role changes. The policy ZeroLoss without a stand-in acknowledges no writes. The policy MaxAvailability removes the" +
				" standby from the sync set once.",
			Proofs: []Proof{sometimes("TestS5TheLinkBetweenTheSyncCentersIsCut")}},
		{ID: "S6", Disaster: "Three centers are partitioned in every possible way",
			Passes: "There is at most one writer, and nothing is lost. Only a majority that has lost the primary fails over.",
			Proofs: []Proof{sometimes("TestS6EveryShapeOfAPartition")}},
		{ID: "S7", Disaster: "A link flaps every 20 s, three times (`-flaps 30` makes it 10 minutes)",
			Passes: "At most one role change occurs.",
			Proofs: []Proof{sometimes("TestS7ALinkFlaps")}},
		{ID: "S8", Disaster: "An operator requests a failover while the hub leader is in a minority partition",
			Passes: "The minority refuses, the majority accepts, and one run results.",
			Proofs: []Proof{sometimes("TestS8TheLeaderIsInTheMinority")}},
		{ID: "S9", Disaster: "The region with the majority of hub members is lost",
			Passes: "The minority refuses writes. Recovery requires two signatures. Returning members are read-only and rejoin as new members.",
			Proofs: []Proof{sometimes("TestS9TheCityIsGoneWithTheMajority")}},
		{ID: "S10", Disaster: "All hub members die",
			Passes: "Nothing is deleted or moved after the restart.",
			Proofs: []Proof{always("TestS10AllHubMembersDie")}},
		{ID: "S11", Disaster: "The hub is restored from an old backup",
			Passes: "The hub is read-only until approved, shows the differences and deletes nothing.",
			Proofs: []Proof{sometimes("TestS11TheHubIsRestoredFromAnOldBackup")}},
		{ID: "S12", Disaster: "Most clusters, in several centers, disconnect at once",
			Passes: "The hub suspends automatic failovers and raises an alarm. Nothing moves unless an operator requests it.",
			Proofs: []Proof{sometimes("TestS12MostClustersAreSilentAtOnce"), sometimes("TestS12ALossThatHealedUnderTheLeaderBefore")}},
		{ID: "S13", Disaster: "A cluster reconnects after its Placements changed",
			Passes: "Only objects with a tombstone (the hub's explicit deletion record) are deleted, and the cluster takes no role " +
				"automatically.",
			Proofs: []Proof{sometimes("TestS13AMemberWasAwayWhilePlacementsChanged")}},
		{ID: "S14", Disaster: "The agent crash-loops in a healthy cluster",
			Passes: "Nothing is deleted or failed over, and the primary continues without a pause.",
			Proofs: []Proof{always("TestS14TheAgentCrashLoops")}},
		{ID: "S15", Disaster: "The old primary returns with its earlier sessions still open",
			Passes: "It refuses all writes and becomes a replica.",
			Proofs: []Proof{always("TestS15OldPrimaryReturns")}},
		{ID: "S16", Disaster: "A fence falsely reports success or times out, or nothing proves that the primary has stopped",
			Passes: "No promotion happens without an independent proof or an attestation by two users.",
			Proofs: []Proof{sometimes("TestS16TheFenceTimesOut"), sometimes("TestS16TheFenceSaysYesAndDoesNothing"), sometimes("TestS16TwoPeopleAttest")}},
	}
}

func operations() []Scenario {
	return []Scenario{
		{ID: "S17", Disaster: "A switchover under load is aborted at each step, or loses the hub leader or the target's center",
			Passes: "No transfer is lost or duplicated. After an abort, the source remains the primary.",
			Proofs: []Proof{always("TestS17PlannedSwitchover"), sometimes("TestS17TheLeaderDiesDuringASwitchover"),
				sometimes("TestS17TheTargetIsLostDuringASwitchover")}},
		{ID: "S18", Disaster: "The original primary's center fails again during the waiting period before a failback",
			Passes: "The waiting period restarts, an operator's hold is respected, and refusals give reasons. The failback then loses " +
				"nothing.",
			Proofs: []Proof{sometimes("TestS18FailbackAndHolds")}},
		{ID: "S19", Disaster: "A real disaster occurs during a drill",
			Passes: "The drill never pauses replication or moves a role. It yields to the failover and leaves nothing behind.",
			Proofs: []Proof{sometimes("TestS19Drill")}},
		{ID: "S20", Disaster: "A second failure occurs before the first failover has settled",
			Passes: "Only a sync set member or a replacement chosen by operators is promoted. Epochs increase by one, and nothing is lost.",
			Proofs: []Proof{sometimes("TestS20ASecondFailoverBeforeTheFirstHasSettled"), sometimes("TestS20TheTargetIsLostBeforeItHasTakenOver")}},
		{ID: "S21", Disaster: "The hub leader dies at each step of a failover",
			Passes: "One run and one epoch result, with verified evidence. While too few centers confirm the loss, the application reports that " +
				"and nothing moves.",
			Proofs: []Proof{sometimes("TestS21TheLeaderDiesDuringAFailover")}},
		{ID: "S22", Disaster: "1,000 applications move in dependency order",
			Passes: "The order is kept and nothing is lost. A failed application blocks only its dependents, until it is fixed.",
			Proofs: []Proof{sometimes("TestS22AThousandApplicationsInOrder")}},
		{ID: "S23", Disaster: "The target lacks capacity, a storage class, an image or a CRD",
			Passes: "The preflight checks name each problem before a failover, and nothing is evicted.",
			Proofs: []Proof{sometimes("TestS23TheTargetLacksSomething")}},
		{ID: "S24", Disaster: "An etcd mirror is stopped for an hour, past compaction", Missing: "Tripod has no etcd mirror."},
		{ID: "S25", Disaster: "One cluster is down while the fleet is listed and watched", Missing: "The tests of `hub/view` cover it."},
		{ID: "S26", Disaster: "A requester approves their own run, or a user approves in another's name",
			Passes: "The approval is refused and audited, and nothing moves.",
			Proofs: []Proof{always("TestS26ApprovalsThatDoNotCount")}},
		{ID: "S27", Disaster: "One record of the evidence is edited",
			Passes: "Verification fails and names the record.",
			Proofs: []Proof{always("TestS27EditedEvidenceIsFound")}},
		{ID: "S28", Disaster: "Clients cancel, disconnect and retry while the synchronous standby is cut off; then the primary's center loses power",
			Passes: "Failover is automatic. Every transfer that was acknowledged, found on a retry or read still exists.",
			Proofs: []Proof{always("TestS28ClientsCancelBeforeTheCenterIsLost")}},
		{ID: "S29", Disaster: "The primary restarts while commits wait for the synchronous standby; then its center loses power",
			Passes: "Failover is automatic. Every transfer that was acknowledged, found on a retry or read still exists.",
			Proofs: []Proof{sometimes("TestS29ThePrimaryRestartsWhileCommitsWait")}},
	}
}

func runbooks() []Scenario {
	return []Scenario{
		{ID: "S30", Disaster: "A failover is rejected; the center returns and is lost again",
			Passes: "The rejection applies only to the first outage. The second failover is automatic.",
			Proofs: []Proof{sometimes("TestS30ARejectionAnswersOneLoss")}},
		{ID: "S31", Disaster: "The primary's center loses power while a requested run is waiting",
			Passes: "That run ends, and the standby takes over automatically.",
			Proofs: []Proof{sometimes("TestS31AnOrderWaitsForAnApprover"), sometimes("TestS31AnOrderIsPaused")}},
		{ID: "S32", Disaster: "Hooks after a promotion fail or hang; then the new primary's center loses power",
			Passes: "The standby joins the sync set in the meantime, and takes over automatically.",
			Proofs: []Proof{sometimes("TestS32HooksAfterThePromotion")}},
		{ID: "S33", Disaster: "A center's loss starts a plan automatically, but the plan's first hook is slow, refuses, or needs the lost cluster",
			Passes: "The plan starts once, and the hook sees one idempotency key, even after a plan edit or hub leader change. An " +
				"operator's failover bypasses the hook.",
			Proofs: []Proof{sometimes("TestS33TheFirstHookOfAPlanIsSlow"), sometimes("TestS33AHookSaysNo"), sometimes("TestS33AHookNeedsTheLostCluster")}},
		{ID: "S34", Disaster: "Requests conflict; a run is deleted and its name is reused",
			Passes: "Identical requests share one run, and others are refused. An active run cannot be deleted. Old approvals do not apply to " +
				"later runs.",
			Proofs: []Proof{always("TestS34OrdersMeetAndNamesComeAgain"), sometimes("TestS34ADrillsNameComesAgain")}},
		{ID: "S35", Disaster: "Moving all applications out of a center is requested twice; some depend on each other in a cycle; the run's " +
			"ownerReference is dangling",
			Passes: "One run moves the applications outside the cycle and reports the cycle. Kubernetes garbage collection deletes the run " +
				"only after it has ended.",
			Proofs: []Proof{sometimes("TestS35AnEvacuationBesideACircle")}},
		{ID: "S36", Disaster: "200 clients write, large manifests cross a slow link, a namespace is deleted and the hub leader is lost",
			Passes: "One election occurs. No lease is late, no database stops, DNS keeps answering, and every object arrives.",
			Proofs: []Proof{sometimes("TestS36Overload")}},
	}
}

func databases() []Scenario {
	return []Scenario{
		{ID: "S40", Disaster: "The database gets a new pod template, setting or password, or its node is drained",
			Passes: "Standbys restart first; one switchover pauses writes for at most 2 s. A bad image reaches only one replica. Nothing is lost.",
			Proofs: []Proof{sometimes("TestS40ANewTemplateRolls"), sometimes("TestS40ANewSettingRolls"), sometimes("TestS40ADrainRolls")}},
		{ID: "S41", Disaster: "A user deletes an object that the database needs; the synchronous standby stalls",
			Passes: "The deletion is refused with instructions. `tripodctl apps` names the standby that writes wait for.",
			Proofs: []Proof{always("TestS41ADatabaseIsNotStoppedInSilence")}},
		{ID: "S42", Disaster: "Runbooks drill and move a region using Go, grpcurl, curl and a workflow",
			Passes: "Every example in docs/automation.md works as written. One idempotency key creates one run, and the notification says " +
				"who must approve.",
			Proofs: []Proof{always("TestS42TheRunbooksOfTheManual")}},
		{ID: "S43", Disaster: "The hub leader loses power while `tripodctl` commands watch a run and the notification receiver is down",
			Passes: "Every command exits successfully when the run ends, the hook sees one idempotency key, and every notification arrives.",
			Proofs: []Proof{sometimes("TestS43RunbooksOutliveTheLeader")}},
		{ID: "S44", Disaster: "A failing hook pauses a switchover; later, an approver rejects a failover",
			Passes: "`tripodctl` exits with 3 for the paused run and 2 for the rejected one. The paused run cannot be approved; resume " +
				"retries the hook once, and abort ends the run.",
			Proofs: []Proof{sometimes("TestS44EveryStateHasAWayOn")}},
	}
}

func beside() []Scenario {
	return []Scenario{
		{Disaster: "An operator requests the failover of a healthy application",
			Passes: "The old primary confirms that it has stopped before the new one starts.",
			Proofs: []Proof{always("TestOrderedFailover")}},
		{Disaster: "Each kind of process receives SIGKILL in turn",
			Passes: "The fleet becomes healthy again with the same data, and nothing is deleted.",
			Proofs: []Proof{sometimes("TestAnyProcessKilled")}},
		{Disaster: "The hub leader's disk is full",
			Passes: "The problem is reported with its remedy, and no lease is lost.",
			Proofs: []Proof{always("TestFullDiskUnderTheHubsLeader")}},
		{Disaster: "A hub member's disk is wiped while the second member is stale and the third is cut off",
			Passes: "No leader is elected until the third returns, and `hub status` names the wiped member. Every member then recovers every " +
				"object.",
			Proofs: []Proof{sometimes("TestEmptiedDiskUnderAHubMember")}},
		{Disaster: "A hub member's disk is restored from an old copy",
			Passes: "The member is resynchronized automatically, and every member has every object.",
			Proofs: []Proof{sometimes("TestOldCopyUnderAHubMember")}},
		{Disaster: "A placement includes a Secret that the cluster already has, and is deleted while the cluster is disconnected",
			Passes: "The Secret is untouched until a user allows adoption. The volume claim remains, is listed and serves the next placement.",
			Proofs: []Proof{sometimes("TestAPlacementLeavesDataAndWhatIsNotItsOwn")}},
		{Disaster: "A team without hub-wide permissions moves its database",
			Passes: "The move requires permission for the clusters. The plan's Job then runs, nothing is lost, and the team verifies the report.",
			Proofs: []Proof{sometimes("TestATeamMovesItsOwnApplication")}},
		{Disaster: "Placements, datasets, tokens and hub members are given invalid input",
			Passes: "The input is refused with a remedy, and nothing moves.",
			Proofs: []Proof{always("TestBadInput")}},
		{Disaster: "kubectl is used through the hub's gateway and its read-only view of all clusters",
			Passes: "kubectl behaves as it does against a cluster directly.",
			Proofs: []Proof{always("TestGateway")}},
		{Disaster: "One of a cluster's two worker nodes loses power",
			Passes: "The other nodes stay Ready. A pod with a claim waits for its node and finds its data there.",
			Proofs: []Proof{sometimes("TestAClaimStaysOnItsNode")}},
		{Disaster: "A cluster uses the hub's store instead of etcd, and the store is killed",
			Passes: "Nothing is lost, and deleted objects stay deleted.",
			Proofs: []Proof{sometimes("TestAClusterOnTheHubsStore")}},
	}
}
