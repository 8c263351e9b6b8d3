package parameters

// The environment variables by which tripodctl protect describes a pod's volumes to the guard. They
// are not flags, so that older guards start with the same pod template.
const (
	// WALVolumeVariable holds the mount path of a separate volume for WAL.
	WALVolumeVariable = "TRIPOD_WAL_VOLUME"
	// ClaimVariable holds the mount path of the data volume, when --volume is a directory below it.
	ClaimVariable = "TRIPOD_DATA_MOUNT"
)
