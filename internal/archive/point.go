package archive

import (
	"strings"
	"time"

	"tripod.dev/tripod/internal/cells/slots"
)

const (
	// PointSpool is the directory, relative to a replica's volume, in which the guard leaves restore points for the archiver.
	PointSpool = "archiver/points"
	// PointPrefix starts the names of the restore points in an archive.
	PointPrefix = "points/"
	// MaxPointBytes limits a restore point's JSON.
	MaxPointBytes = 4 << 20

	pointName = "20060102T150405.000Z.json"
)

// Point is a consistent state of all cells of a KeySpace. If it includes a commit, it includes every commit of any cell
// that was visible before. The archive of each cell has a copy.
type Point struct {
	KeySpace string `json:"keySpace"`
	// Time is the hub's time, and names the point.
	Time time.Time `json:"time"`
	// Epoch, Scheme and Slots are the slot map at that time. A cell may still have rows of slots that it has given away.
	Epoch  int64        `json:"epoch"`
	Scheme slots.Scheme `json:"scheme"`
	Slots  slots.Map    `json:"slots"`
	Cells  []PointCell  `json:"cells"`
}

// PointCell is the part of a Point in one cell.
type PointCell struct {
	Name    string `json:"name"`
	Archive ID     `json:"archive"`
	// Time is the target of this cell's restore, by the clock of its own primary.
	Time time.Time `json:"time"`
}

// PointName returns the file name of the point at a time. Names sort like their times.
func PointName(at time.Time) string { return at.UTC().Format(pointName) }

// PointTime is the inverse of PointName, and also accepts PointPrefix before the name.
func PointTime(name string) (time.Time, bool) {
	at, err := time.Parse(pointName, strings.TrimPrefix(name, PointPrefix))
	return at, err == nil
}
