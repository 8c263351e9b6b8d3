package archive

import (
	"path"
	"time"
)

// ID names the archive of one Dataset. The UID keeps a new Dataset of the same name out of its predecessor's archive.
type ID struct {
	Namespace string `json:"namespace"`
	Dataset   string `json:"dataset"`
	UID       string `json:"uid"`
}

// Path is the archive's directory below a store's prefix.
func (id ID) Path() string { return path.Join(id.Namespace, id.Dataset, id.UID) }

// DescriptionFile is the name of the Description in an archive's directory.
const DescriptionFile = "description.json"

// Description has everything except the data that a restore needs when the hub and the clusters are gone.
type Description struct {
	ID
	// Driver is postgresql, mysql or mariadb.
	Driver string `json:"driver"`
	// Image is the database's image, with its digest if that is known.
	Image string `json:"image,omitempty"`
	// Manifests is a YAML stream of the objects that run the database, including its credentials.
	Manifests string `json:"manifests,omitempty"`
}

// Config tells the archiver of one replica what to do. The archiver reads it again whenever its file changes.
type Config struct {
	Description Description `json:"description"`
	Key         Key         `json:"key"`
	// Stores is empty if the Dataset is not archived. The archiver then retains no log.
	Stores []Store `json:"stores,omitempty"`
	// Window is how far back every point in time must be restorable.
	Window time.Duration `json:"window"`
	// MaxLag is the longest time for which a commit may be missing from a store.
	MaxLag time.Duration `json:"maxLag"`
	// LogBudget is the number of bytes of WAL or binlogs that a replica retains for a store that lags.
	LogBudget int64      `json:"logBudget"`
	Schedules []Schedule `json:"schedules,omitempty"`
	// RequestedAt asks for a base backup in each store that has none from that time or later.
	RequestedAt time.Time `json:"requestedAt,omitzero"`
}

// Schedule says when base backups are taken, and how long each is kept. A backup that the window needs is kept longer.
type Schedule struct {
	Cron string        `json:"cron"`
	Keep time.Duration `json:"keep"`
}
