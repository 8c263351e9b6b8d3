package mysqlserver

import "tripod.dev/tripod/failover/driver/traits"

// These are the names of the preflight checks that the guards of MySQL and MariaDB run.
const (
	// MissingTransactionsCheck fails while a replica is known to lack transactions. The guard then refuses to promote it.
	MissingTransactionsCheck = traits.MissingTransactionsCheck
	// ForeignReplicasCheck warns that the guard has refused or disconnected a semi-synchronous replica that Tripod does not manage.
	ForeignReplicasCheck = "ForeignReplicas"
	// ManagedSettingsCheck warns that the guard has ignored or undone a change of a setting.
	ManagedSettingsCheck = "ManagedSettings"
)
