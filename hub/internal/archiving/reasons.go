package archiving

import "fmt"

// Reasons of the condition Fresh of a continuous BackupPolicy.
const (
	// reasonArchiving means that every replica's archiver works, and that no store lags by more than maxLagSeconds.
	reasonArchiving = "Archiving"
	// reasonNoDatabase means that the application has no PostgreSQL, MySQL or MariaDB Dataset.
	reasonNoDatabase = "NoDatabase"
	// reasonDuplicatePolicy means that an older BackupPolicy already archives a Dataset of the application.
	reasonDuplicatePolicy = "DuplicatePolicy"
	// reasonInvalidSecret means that the Secret of a store or of the key is missing or invalid.
	reasonInvalidSecret = "InvalidSecret"
	// reasonKeyChanged means that the key's Secret no longer holds the key of the existing archives.
	reasonKeyChanged = "KeyChanged"
	// reasonUpgradeRequired means that a replica's agent or guard is too old for certificates or for archiving.
	reasonUpgradeRequired = "UpgradeRequired"
	// reasonSidecarPending means that a replica's pod has not been restarted with the archiver yet.
	reasonSidecarPending = "SidecarPending"
	// reasonSidecarBlocked means that the archiver would keep a database's pod from starting, for example because of a quota.
	reasonSidecarBlocked = "SidecarBlocked"
	// reasonImageUnavailable means that a cluster cannot pull or start the archiver's image.
	reasonImageUnavailable = "ImageUnavailable"
	// reasonDeliveryFailed means that the hub cannot write the archiver's configuration in a cluster.
	reasonDeliveryFailed = "DeliveryFailed"
	// reasonArchiverSilent means that a replica's archiver, or its agent, does not report.
	reasonArchiverSilent = "ArchiverSilent"
	// reasonArchiverFailed means that a replica's archiver cannot work with any store.
	reasonArchiverFailed = "ArchiverFailed"
	// reasonLagging means that a commit has been missing from a store for more than maxLagSeconds.
	reasonLagging = "ArchiveLagging"
	// reasonBudgetExceeded means that a replica has discarded WAL or binlogs that a store lacks.
	reasonBudgetExceeded = "LogBudgetExceeded"
)

// Reasons of the conditions Restorable and BackedUp of a continuous BackupPolicy.
const (
	// reasonRestorable means that every archive has an interval that no gap has ended.
	reasonRestorable = "IntervalsOpen"
	// reasonGap means that an archive lacks WAL or a binlog, so later commits are not restorable until the next base backup.
	reasonGap = "ArchiveGap"
	// reasonUnreadable means that no replica can list a store's contents.
	reasonUnreadable = "StoreUnreadable"
	// reasonBackedUp means that every archive has a recent base backup.
	reasonBackedUp = "BaseBackupsTaken"
	// reasonNoBackup means that an archive has no usable base backup yet.
	reasonNoBackup = "NoBaseBackup"
	// reasonBackupFailed means that the latest base backup or expiry in a store has failed.
	reasonBackupFailed = "BaseBackupFailed"
	// reasonBackupTooOld means that a store's newest base backup is older than spec.maxAgeSeconds.
	reasonBackupTooOld = "BaseBackupTooOld"
)

// Reasons of the condition Stored of a continuous BackupPolicy.
const (
	// reasonStored means that the stores are in two regions, and lock their objects for as long as the window needs them.
	reasonStored = "StoresLocked"
	// reasonOneRegion means that all stores are in one region.
	reasonOneRegion = "OneRegion"
	// reasonUnknownCenter means that a store's Secret names a center that no cluster has.
	reasonUnknownCenter = "UnknownCenter"
	// reasonLockTooShort means that a bucket has no object lock in compliance mode, or a shorter one than the window needs.
	reasonLockTooShort = "LockTooShort"
	// reasonLockUnknown means that no replica has read a bucket's object lock yet.
	reasonLockUnknown = "LockUnknown"
)

// problem is the reason and the message of a condition that is not True. The zero value means that there is no problem.
type problem struct{ reason, message string }

func problemf(reason, format string, args ...any) problem {
	return problem{reason, fmt.Sprintf(format, args...)}
}
