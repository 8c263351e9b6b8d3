package archive

import "time"

// StatusFile is where the archiver writes its Status, relative to the replica's volume. The guard passes it on to the agent.
const StatusFile = "archiver/status.json"

// Status is the report of one replica's archiver. Every replica reads the stores, so the intervals are known while the primary is down.
type Status struct {
	// ObservedAt is when the archiver wrote the report. It does so at least every ten seconds.
	ObservedAt time.Time `json:"observedAt"`
	// Error says why the archiver cannot work at all.
	Error  string        `json:"error,omitempty"`
	Stores []StoreStatus `json:"stores,omitempty"`
}

// StoreStatus is the state of one store.
type StoreStatus struct {
	Name string `json:"name"`
	// Catalog is from ListedAt, which is zero if the store has never been read.
	Catalog  Catalog   `json:"catalog"`
	ListedAt time.Time `json:"listedAt,omitzero"`
	// LockedDays is the bucket's default retention in compliance mode, as of ListedAt.
	LockedDays int32 `json:"lockedDays,omitempty"`
	// Shipment is the result of the latest attempt to archive.
	Shipment
	// BackupStartedAt is set while this replica takes a base backup.
	BackupStartedAt time.Time `json:"backupStartedAt,omitzero"`
	// ListError, ShipError and BackupError are from the latest attempt of each kind. BackupError also covers the expiry.
	ListError   string `json:"listError,omitempty"`
	ShipError   string `json:"shipError,omitempty"`
	BackupError string `json:"backupError,omitempty"`
}

// Shipment is how far a replica has archived its log to one store.
type Shipment struct {
	// Primary is true on the replica that archives. The others only retain their log.
	Primary bool `json:"primary,omitempty"`
	// ArchivedThrough is a time up to which the store has every commit. Only the primary sets it.
	ArchivedThrough time.Time `json:"archivedThrough,omitzero"`
	// RetainedBytes is the size of the log that the replica retains for the store.
	RetainedBytes int64 `json:"retainedBytes,omitempty"`
	// BudgetExceeded is true if the replica has discarded log that the store lacks. It stays true until archiving has resumed.
	BudgetExceeded bool `json:"budgetExceeded,omitempty"`
}
