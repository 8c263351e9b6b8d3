package traits

// Names of the safety checks. While a replica reports a problem for one of them, acknowledged data could be lost or get two
// writers, so the hub sets the Dataset's condition Protected to False. An advisory safety check blocks no promotion.
const (
	// DataSafetyCheck is for any driver or guard that needs no name of its own.
	DataSafetyCheck = "DataSafety"
	// CommitModuleCheck fails for a database that lacks its guard's module, so that clients can bypass the synchronous standby.
	CommitModuleCheck = "CommitModule"
	// WritePermissionsCheck and StoreVersionCheck fail for an etcd cluster whose fence would not stop every client.
	WritePermissionsCheck = "WritePermissions"
	StoreVersionCheck     = "StoreVersion"
	// ReplicaWritesCheck fails for an etcd cluster to which a client has written while it was a replica.
	ReplicaWritesCheck = "ReplicaWrites"
	// DoubleMountCheck fails for a shared volume that both clusters have had mounted at the same time.
	DoubleMountCheck = "DoubleMount"
	// AdmissionPolicyCheck fails for a standby that Kubernetes does not keep from becoming a second writer.
	AdmissionPolicyCheck = "AdmissionPolicy"
)

// IsSafetyCheck reports whether a failure of the named check withdraws the condition Protected.
func IsSafetyCheck(name string) bool {
	switch name {
	case DataSafetyCheck, CommitModuleCheck, WritePermissionsCheck, StoreVersionCheck, ReplicaWritesCheck, DoubleMountCheck, AdmissionPolicyCheck:
		return true
	}
	return false
}
