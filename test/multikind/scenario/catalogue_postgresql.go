package scenario

func takeovers() []Scenario {
	return []Scenario{
		{ID: "S63", Disaster: "A new user follows the manual to [protect an existing PostgreSQL](protect-a-database.md), and then loses its cluster",
			Passes: "Every command succeeds, and no row is lost.",
			Proofs: []Proof{sometimes("TestS63APlainDatabaseIsProtected")}},
		{ID: "S63", Disaster: "An existing database keeps its data outside its PersistentVolumeClaim",
			Passes: "`tripodctl protect` refuses, because a restart would lose the data, and prints a fix.",
			variants: []variant{
				{"An existing database archives WAL with pgBackRest", "After `tripodctl protect`, a pgBackRest restore has every row."},
			},
			Proofs: []Proof{sometimes("TestS63ADatabaseInTheImagesVolumeIsRescuedAndProtected")}},
		{ID: "S63", Disaster: "The database does not start during `tripodctl protect`",
			Passes: "The original StatefulSet is restored with all its data. A later attempt succeeds.",
			Proofs: []Proof{sometimes("TestS63AFailedTakeoverIsRolledBack")}},
		{ID: "S63", Disaster: "The cluster cannot pull Tripod's image while a Bitnami database is being protected",
			Passes: "`tripodctl protect` rolls back. A later attempt succeeds, and no data is lost.",
			Proofs: []Proof{sometimes("TestS63BitnamisChartIsProtected")}},
		{ID: "S64", Disaster: "`tripodctl protect` is killed at each step and run again",
			Passes: "The database restarts only once, and keeps its data and settings.",
			Proofs: []Proof{sometimes("TestS64ATakeoverIsKilledAtEveryStep")}},
		{ID: "S65", Disaster: "A database is protected and then moved under heavy load",
			Passes: "No data is lost, and every client can write again.",
			Proofs: []Proof{sometimes("TestS65AtASize")}},
		{ID: "S193", Disaster: "A [pipeline](pipelines.md) redeploys a protected database. After a switchover, its protection is removed and added again",
			Passes: "The redeployment succeeds and restarts nothing. One command protects the database again, and its client keeps every row.",
			Proofs: []Proof{sometimes("TestS193ADatabaseIsRedeployedAndProtectedAgain")}},
		{ID: "S194", Disaster: "The primary's center loses power while a Java connection pool without timeouts awaits results",
			Passes: "The [proxy](services.md#the-proxy) ends every connection within 2 s of the promotion, and the pool writes again. No row is lost.",
			variants: []variant{
				{"A node with a proxy loses power", "No write of a client on another node fails."},
				{"The proxy is `Shared`, and the node of one pod loses power", "New connections avoid that node before Kubernetes notices the loss."},
			},
			Proofs: []Proof{sometimes("TestS194AConnectionPoolWithoutTimeoutsRecovers"), sometimes("TestS194ASharedProxySurvivesTheLossOfANode")}},
		{ID: "S219", Disaster: "The primary moves back and forth while HikariCP and pgbench write through [the pooler](services.md#the-pooler)",
			Passes: "No client gets an error.",
			variants: []variant{
				{"A transaction outlasts the drain", "The switchover is cancelled, and that transaction succeeds."},
				{"The primary's center loses power", "The pool writes again. No acknowledged row is lost, and no write is sent twice."},
			},
			Proofs: []Proof{sometimes("TestS219NoClientOfAPoolerNoticesASwitchover")}},
		{ID: "S195", Disaster: "Miniflux is restarted, switches over with a stale password and with the right one, and loses its center",
			Passes: "The Secret follows the active cluster. Preflight names a stale one, and a rule that rejects Miniflux. " +
				"The failed switchover exits with code 5 and returns. Each [reported outage](compliance.md#application-rto) is within 2 s of a client's.",
			Proofs: []Proof{sometimes("TestS195ReportsMeasureTheApplication")}},
		{ID: "S200", Disaster: "A drill is to start Miniflux, without and with enforced NetworkPolicies, and with a wrong password",
			Passes: "The [application starts](drills.md#start-the-application) only with enforcement, and the wrong password fails the drill. " +
				"No write reaches production, no connection reaches a partner, and no CronJob starts. A client that a policy denies cannot use the proxy.",
			Proofs: []Proof{sometimes("TestS200ADrillStartsTheApplicationOnlyInIsolation")}},
		{ID: "S100", Disaster: "A database moves while an unmodified application uses its Services",
			Passes: "The application moves with the primary, and keeps writing through the same Service names.",
			Proofs: []Proof{sometimes("TestS100AnUnchangedApplicationFollowsItsDatabase")}},
		{ID: "S101", Disaster: "A replica's lag exceeds the limit of a [read Service](services.md#read-from-the-nearest-replica)",
			Passes: "The Service stops sending reads to that replica.",
			variants: []variant{
				{"The hub goes down while clients use the primary's Service", "Clients in every cluster still reach the primary."},
			},
			Proofs: []Proof{sometimes("TestS101ServicesReachTheDatabaseFromEveryCluster")}},
	}
}
