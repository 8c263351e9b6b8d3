package scenario

import "slices"

// Scenario is one failure that the lab tests, or another guarantee that it
// checks. The catalogue is what `make scenarios` and docs/scenarios.md show.
type Scenario struct {
	// ID is its number among the disasters (S1), or empty.
	ID string
	// Disaster is what happens, Passes when it counts as survived.
	Disaster, Passes string
	// variants are further situations that the same tests cover. Each has its own row in docs/scenarios.md.
	variants []variant
	// Proofs are the tests that play it; none when Missing says why.
	Proofs  []Proof
	Missing string
}

type variant struct{ disaster, passes string }

// Proof is a test that plays a scenario.
type Proof struct {
	Test string
	// Slice is true when `make test` runs it, too. That is one scenario for each main
	// feature, and a few that take only seconds.
	Slice bool
}

// always is a proof that is part of `make test`; sometimes is one that only
// `make scenarios` plays.
func always(test string) Proof    { return Proof{Test: test, Slice: true} }
func sometimes(test string) Proof { return Proof{Test: test} }

// Catalogue lists the numbered scenarios, and then the other tests of the lab.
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
	return slices.Concat(losses(), controlPlaneFailures(), fencingFailures(), isolationScenarios(),
		singleFailures(), nodeFailures(), operations(), runbooks(), backups(), archives(), databases(), adoption(), volumes(),
		standbys(), applications(), takeovers(), hardening(), viewing(), monitoring(), mariadbs(), verifications(), maintenances(), console(), hubOutages(),
		multiClusterServices(), inspectionScenarios(), gatewayRoutes(), cellScenarios(), releaseScenarios(), cloudNativePGScenarios(), regionScenarios(),
		soakScenarios())
}

func losses() []Scenario {
	return []Scenario{
		{ID: "S1", Disaster: "The primary's center loses power",
			Passes: "The synchronous standby takes over automatically, and no data is lost.",
			variants: []variant{
				{"A center loses power during a deployment through the hub", "The deployment pipeline succeeds."},
			},
			Proofs: []Proof{sometimes("TestS1CenterLosesPower"), sometimes("TestS1APipelineGoesOnThroughTheLossOfACenter")}},
		{ID: "S2", Disaster: "A center with both the primary and the hub leader loses power",
			Passes: "The synchronous standby takes over automatically, and no data is lost.",
			Proofs: []Proof{always("TestS2CenterWithTheHubsLeaderLosesPower")}},
		{ID: "S226", Disaster: "Under the profile Fast, the center with the primary and the hub leader loses power, and the election takes 2 s",
			Passes: "The failover does not wait for the 20 s that follow an outage of the hub, and no data is lost.",
			Proofs: []Proof{sometimes("TestS226TheHubElectsALeaderSlowlyUnderFast")}},
		{ID: "S3", Disaster: "The primary's center loses power, and only an asynchronous replica remains",
			Passes: "The failover shows the possible data loss and waits for an approval. The actual loss is no larger.",
			Proofs: []Proof{sometimes("TestS3OnlyAnAsynchronousCopyLeft")}},
		{ID: "S4", Disaster: "A one-way partition separates the hub leader from a cluster",
			Passes: "No failover occurs.",
			Proofs: []Proof{sometimes("TestS4OneWayPartition")}},
		{ID: "S5", Disaster: "The link to the synchronous standby is cut, and no other replica may replace that standby",
			Passes: "No failover occurs. Commits wait until the link returns.",
			variants: []variant{
				{"The same link is cut in the mode `MaxAvailability`, which allows commits without a standby",
					"No failover occurs. The primary stops waiting for the standby, and writes continue."},
			},
			Proofs: []Proof{sometimes("TestS5TheLinkBetweenTheSyncCentersIsCut")}},
		{ID: "S6", Disaster: "The links between the centers are cut in [every combination](#every-shape-of-a-partition)",
			Passes: "There are never two primaries, and no data is lost.",
			Proofs: []Proof{sometimes("TestS6EveryShapeOfAPartition")}},
		{ID: "S7", Disaster: "A link goes down and up three times, at intervals of 20 s",
			Passes: "The primary changes at most once.",
			Proofs: []Proof{sometimes("TestS7ALinkFlaps")}},
		{ID: "S8", Disaster: "An operator requests a failover while the hub leader is cut off from the other members",
			Passes: "The isolated member refuses the request, and the other members accept it. One failover runs.",
			Proofs: []Proof{sometimes("TestS8TheLeaderIsInTheMinority")}},
	}
}

func controlPlaneFailures() []Scenario {
	return []Scenario{
		{ID: "S9", Disaster: "The region with two of the three hub members is lost",
			Passes: "The last member refuses changes until two operators sign a [recovery](hub-runbook.md). Old members that return are read-only " +
				"until they rejoin.",
			Proofs: []Proof{sometimes("TestS9TheCityIsGoneWithTheMajority")}},
		{ID: "S10", Disaster: "All hub members die",
			Passes: "Nothing is deleted or moved after the restart.",
			Proofs: []Proof{always("TestS10AllHubMembersDie")}},
		{ID: "S11", Disaster: "The hub is restored from an old backup",
			Passes: "The hub shows how the backup differs from the clusters, and is read-only until an operator approves. Nothing is deleted.",
			Proofs: []Proof{sometimes("TestS11TheHubIsRestoredFromAnOldBackup")}},
		{ID: "S12", Disaster: "Most clusters, in several centers, disconnect at once",
			Passes: "The hub suspends automatic failovers and raises an alarm. Nothing moves unless an operator requests it.",
			Proofs: []Proof{sometimes("TestS12MostClustersAreSilentAtOnce"), sometimes("TestS12ALossThatHealedUnderTheLeaderBefore")}},
		{ID: "S13", Disaster: "Manifests change in the hub while a cluster is disconnected",
			Passes: "After reconnecting, the agent deletes only the objects that the hub explicitly marked for deletion.",
			Proofs: []Proof{sometimes("TestS13AMemberWasAwayWhilePlacementsChanged")}},
		{ID: "S14", Disaster: "The agent crash-loops in a healthy cluster",
			Passes: "Nothing is deleted or failed over, and the primary continues without a pause.",
			Proofs: []Proof{sometimes("TestS14TheAgentCrashLoops")}},
	}
}

func fencingFailures() []Scenario {
	return []Scenario{
		{ID: "S15", Disaster: "The old primary returns with its client sessions still open",
			Passes: "The old primary refuses all writes and becomes a standby.",
			Proofs: []Proof{sometimes("TestS15OldPrimaryReturns")}},
		{ID: "S16", Disaster: "The command to stop the old primary times out, or falsely reports success",
			Passes: "The standby is not promoted until the hub has independent proof that the old primary has stopped.",
			variants: []variant{
				{"The hub cannot obtain any proof that the old primary has stopped",
					"The failover waits until two operators confirm that the cluster is powered off."},
			},
			Proofs: []Proof{sometimes("TestS16TheFenceTimesOut"), sometimes("TestS16TheFenceSaysYesAndDoesNothing"), sometimes("TestS16TwoPeopleAttest")}},
	}
}

func operations() []Scenario {
	return []Scenario{
		{ID: "S17", Disaster: "A switchover under load is aborted, at each step in turn",
			Passes: "The original primary continues, and no transfer is lost or duplicated.",
			variants: []variant{
				{"The hub leader or the destination center fails during a switchover", "No transfer is lost or duplicated."},
			},
			Proofs: []Proof{sometimes("TestS17PlannedSwitchover"), sometimes("TestS17TheLeaderDiesDuringASwitchover"),
				sometimes("TestS17TheTargetIsLostDuringASwitchover")}},
		{ID: "S18", Disaster: "A recovered center fails again before the primary has moved back to it",
			Passes: "The waiting period for the failback restarts. The later failback loses no data.",
			variants: []variant{
				{"An operator blocks moves to a cluster with `tripodctl hold`", "A failback to that cluster is refused with the operator's reason."},
			},
			Proofs: []Proof{sometimes("TestS18FailbackAndHolds")}},
		{ID: "S19", Disaster: "A real disaster occurs during a drill",
			Passes: "The drill ends and cleans up, and the failover proceeds.",
			Proofs: []Proof{sometimes("TestS19Drill")}},
		{ID: "S20", Disaster: "The new primary is cut off before it has a synchronous standby",
			Passes: "No second failover starts automatically, and no data is lost.",
			variants: []variant{
				{"The standby's center loses power just before the standby is promoted", "The failover waits until operators choose another replica. No data is lost."},
				{"That center loses power before the standbys have been compared", "The old primary resumes automatically. No data is lost."},
			},
			Proofs: []Proof{sometimes("TestS20ASecondFailoverBeforeTheFirstHasSettled"), sometimes("TestS20TheTargetIsLostBeforeItHasTakenOver"),
				sometimes("TestS20TheOldPrimaryResumesWhenTheTargetIsLostEarlier")}},
		{ID: "S21", Disaster: "The hub leader dies during a failover, at each step in turn",
			Passes: "The next leader completes the same failover, and the primary changes once.",
			variants: []variant{
				{"The primary's center fails, and a hub member in another center stays down",
					"No failover starts, because two centers must confirm the loss. The application's status explains this."},
			},
			Proofs: []Proof{sometimes("TestS21TheLeaderDiesDuringAFailover")}},
		{ID: "S22", Disaster: "1,000 applications move in dependency order, on request and after the loss of their center",
			Passes: "The order is kept and nothing is lost. A failed application blocks only its dependents. No agent loses its Lease. " +
				"[Performance](performance.md#scale-and-overhead) has the times.",
			Proofs: []Proof{sometimes("TestS22AThousandApplicationsInOrder"), sometimes("TestS22AnAutomaticFailoverOfThreeReplicas")}},
		{ID: "S23", Disaster: "A standby cluster lacks capacity, a storage class, an image or a CRD",
			Passes: "`tripodctl preflight` names each problem in advance, and no pod is evicted.",
			Proofs: []Proof{sometimes("TestS23TheTargetLacksSomething")}},
		{ID: "S24", Disaster: "An etcd mirror is down while its source deletes keys and compacts",
			Passes: "The mirror resumes with the difference. A drill passes, and `tripodctl verify` names a key that was tampered with.",
			variants: []variant{
				{"That etcd switches over, moves in a plan beside a database, loses its center and fails back",
					"The switchover loses no write. The failover shows the possible loss and waits for an attestation. The mirror reverses each time."},
			},
			Proofs: []Proof{sometimes("TestS24AnEtcdMirrorResumesAndMoves")}},
		{ID: "S25", Disaster: "One cluster is down while a client lists and watches all clusters", Missing: "The tests of `hub/view` cover it."},
		{ID: "S26", Disaster: "A user approves their own request, or approves in another user's name",
			Passes: "The approval is refused and recorded in the audit log.",
			Proofs: []Proof{sometimes("TestS26ApprovalsThatDoNotCount")}},
		{ID: "S27", Disaster: "Someone edits an entry in the signed record of a failover",
			Passes: "Verification of the record fails and names the entry.",
			Proofs: []Proof{always("TestS27EditedEvidenceIsFound")}},
		{ID: "S28", Disaster: "The primary's center loses power after clients have canceled and retried commits that waited for the standby",
			Passes: "The failover preserves every transfer that a client saw as committed.",
			Proofs: []Proof{sometimes("TestS28ClientsCancelBeforeTheCenterIsLost")}},
		{ID: "S29", Disaster: "The primary restarts while commits wait for the standby, and then its center loses power",
			Passes: "The failover preserves every transfer that a client saw as committed.",
			Proofs: []Proof{sometimes("TestS29ThePrimaryRestartsWhileCommitsWait")}},
	}
}

func runbooks() []Scenario {
	return []Scenario{
		{ID: "S30", Disaster: "An operator rejects a failover, and the center later fails a second time",
			Passes: "The rejection applies only to the first outage. The second failover is automatic.",
			Proofs: []Proof{sometimes("TestS30ARejectionAnswersOneLoss")}},
		{ID: "S31", Disaster: "The primary's center loses power while an operator's request is paused or waiting for approval",
			Passes: "The hub cancels the request, and the standby takes over automatically.",
			Proofs: []Proof{sometimes("TestS31AnOrderWaitsForAnApprover"), sometimes("TestS31AnOrderIsPaused")}},
		{ID: "S32", Disaster: "The new primary's center loses power while a hook of the previous failover is stuck",
			Passes: "The hook does not block a second automatic failover.",
			Proofs: []Proof{sometimes("TestS32HooksAfterThePromotion")}},
		{ID: "S33", Disaster: "The plan is edited and the hub leader changes while a slow hook delays a failover",
			Passes: "The plan starts only once, and every call of the hook has the same idempotency key.",
			variants: []variant{
				{"A hook rejects an automatic failover", "The hub does not retry. The application's status shows the command for a manual failover."},
				{"A hook needs the cluster that was lost", "The application's status warns of this in advance. A manual failover bypasses the hook."},
			},
			Proofs: []Proof{sometimes("TestS33TheFirstHookOfAPlanIsSlow"), sometimes("TestS33AHookSaysNo"), sometimes("TestS33AHookNeedsTheLostCluster")}},
		{ID: "S34", Disaster: "Several requests to move one application arrive together",
			Passes: "Identical requests result in one operation, and conflicting requests are refused.",
			variants: []variant{
				{"A user deletes an operation that is in progress", "The deletion is refused."},
				{"A new operation reuses the name of a deleted one", "The old approvals do not apply to the new operation."},
			},
			Proofs: []Proof{sometimes("TestS34OrdersMeetAndNamesComeAgain"), sometimes("TestS34ADrillsNameComesAgain")}},
		{ID: "S35", Disaster: "An operator moves all applications out of a center, and some have a dependency cycle",
			Passes: "The other applications move, and the hub reports the cycle.",
			variants: []variant{
				{"An operation in progress has an ownerReference to a missing object",
					"Kubernetes garbage collection deletes the operation only after it has ended."},
			},
			Proofs: []Proof{sometimes("TestS35AnEvacuationBesideACircle")}},
		{ID: "S36", Disaster: "The hub leader fails while the hub is overloaded by 200 clients and large manifests",
			Passes: "The hub holds one election. No database stops, DNS keeps answering, and every manifest is delivered.",
			Proofs: []Proof{sometimes("TestS36Overload")}},
	}
}

func databases() []Scenario {
	return []Scenario{
		{ID: "S40", Disaster: "The database gets a new pod template, setting or password",
			Passes: "The standbys restart first. One switchover then pauses writes for at most 2 s.",
			variants: []variant{
				{"The database gets an image that cannot start", "The rollout stops after one replica."},
				{"The primary's node is drained", "A switchover moves the primary, and no data is lost."},
			},
			Proofs: []Proof{sometimes("TestS40ANewTemplateRolls"), sometimes("TestS40ANewSettingRolls"), sometimes("TestS40ADrainRolls")}},
		{ID: "S41", Disaster: "A user deletes a hub object that the database needs",
			Passes: "The deletion is refused with instructions.",
			variants: []variant{
				{"The synchronous standby stalls", "`tripodctl apps` names the standby that commits are waiting for."},
			},
			Proofs: []Proof{sometimes("TestS41ADatabaseIsNotStoppedInSilence")}},
		{ID: "S42", Disaster: "Scripts start drills and move a region through the API",
			Passes: "Every example in [Automation](automation.md) works as written.",
			Proofs: []Proof{sometimes("TestS42TheRunbooksOfTheManual")}},
		{ID: "S43", Disaster: "The hub leader loses power while `tripodctl` is watching an operation",
			Passes: "The command keeps watching, and exits successfully when the operation ends.",
			variants: []variant{
				{"The receiver of notifications is down during that leader change", "Every notification arrives later."},
			},
			Proofs: []Proof{sometimes("TestS43RunbooksOutliveTheLeader")}},
		{ID: "S44", Disaster: "A failing hook pauses a switchover",
			Passes: "`tripodctl` exits with 3. The operator can retry the hook or abort the switchover.",
			variants: []variant{
				{"An approver rejects a failover", "`tripodctl` exits with 2."},
			},
			Proofs: []Proof{sometimes("TestS44EveryStateHasAWayOn")}},
	}
}

func beside() []Scenario {
	return []Scenario{
		{Disaster: "An operator requests the failover of a healthy application",
			Passes: "The old primary confirms that it has stopped before the new one starts.",
			Proofs: []Proof{sometimes("TestOrderedFailover")}},
		{Disaster: "Each kind of process receives SIGKILL in turn",
			Passes: "Every component recovers with the same data, and nothing is deleted.",
			Proofs: []Proof{sometimes("TestAnyProcessKilled")}},
		{Disaster: "The hub leader's disk is full",
			Passes: "The hub reports the problem and its remedy. No database stops.",
			Proofs: []Proof{sometimes("TestFullDiskUnderTheHubsLeader")}},
		{Disaster: "One hub member's disk is wiped while the only other up-to-date member is unreachable",
			Passes: "The hub elects no leader until the up-to-date member returns, so no object is lost.",
			Proofs: []Proof{sometimes("TestEmptiedDiskUnderAHubMember")}},
		{Disaster: "A hub member's disk is restored from an old copy",
			Passes: "The member is resynchronized automatically, and every member has every object.",
			Proofs: []Proof{sometimes("TestOldCopyUnderAHubMember")}},
		{Disaster: "The hub deploys a Secret whose name already exists in the cluster",
			Passes: "The existing Secret is unchanged until a user allows Tripod to adopt it.",
			variants: []variant{
				{"A workload with a PersistentVolumeClaim is removed through the hub", "The claim is kept, and a later deployment can use it."},
			},
			Proofs: []Proof{sometimes("TestAPlacementLeavesDataAndWhatIsNotItsOwn")}},
		{Disaster: "A team without hub-wide permissions moves its database",
			Passes: "The move succeeds only after the team has been given permission for the clusters.",
			Proofs: []Proof{sometimes("TestATeamMovesItsOwnApplication")}},
		{Disaster: "A user submits invalid objects, tokens or hub settings",
			Passes: "The input is refused with a remedy, and nothing moves.",
			Proofs: []Proof{sometimes("TestBadInput")}},
		{Disaster: "kubectl accesses clusters through the hub",
			Passes: "kubectl behaves as it does with a direct connection.",
			Proofs: []Proof{always("TestGateway")}},
		{Disaster: "One of a cluster's two worker nodes loses power",
			Passes: "The other nodes stay Ready. A pod with a claim waits for its node and finds its data there.",
			Proofs: []Proof{sometimes("TestAClaimStaysOnItsNode")}},
		{Disaster: "A cluster uses the hub's storage engine instead of etcd, and the engine is killed",
			Passes: "No object is lost, and deleted objects stay deleted.",
			Proofs: []Proof{sometimes("TestAClusterOnTheHubsStore")}},
	}
}
