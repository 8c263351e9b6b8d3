// Package restorejob is the contract between a restore's pod and the CLI or hub that has created it.
package restorejob

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"time"

	"tripod.dev/tripod/internal/archive"
)

// ExitVolumeNotEmpty is the exit code of `tripod-guard restore fetch` for a volume that has other data. Such a volume must not be deleted.
const ExitVolumeNotEmpty = 4

// DatasetVariable has the name of the restored Dataset in the containers of a restore's pod.
const DatasetVariable = "TRIPOD_RESTORE_DATASET"

// Job says which archive to read. It contains credentials.
type Job struct {
	Archive archive.ID    `json:"archive"`
	Store   archive.Store `json:"store"`
	Key     archive.Key   `json:"key"`
	// AsOf is zero, or the time whose object versions are read.
	AsOf time.Time `json:"asOf,omitzero"`
	// Target is unused in a query. With BeforeTransaction, Time is where the backward search for that transaction starts,
	// and zero means the end of the archive.
	Target archive.Target `json:"target,omitzero"`
}

// Report is a line of a container's log. Exactly one field is set.
type Report struct {
	Progress    *archive.Progress    `json:"progress,omitempty"`
	Ready       *Ready               `json:"ready,omitempty"`
	Catalog     *archive.Catalog     `json:"catalog,omitempty"`
	Transaction *archive.Transaction `json:"transaction,omitempty"`
	Point       *archive.Point       `json:"point,omitempty"`
	// Omitted counts the earlier transactions that a list lacks because of its limit.
	Omitted int `json:"omitted,omitempty"`
}

// Ready reports that the restored database accepts connections.
type Ready struct {
	// LastCommit is zero if the restore has replayed no commit.
	LastCommit time.Time `json:"lastCommit,omitzero"`
}

// StepSearch precedes the driver's steps in a restore to a transaction.
const StepSearch = "FindingTransaction"

// reportPrefix separates reports from the database's own log.
const reportPrefix = "tripod-restore: "

// Write prints the report as one line.
func (r Report) Write(w io.Writer) error {
	text, err := json.Marshal(r)
	if err == nil {
		_, err = fmt.Fprintf(w, "%s%s\n", reportPrefix, text)
	}
	return err
}

// ParseReports returns the reports in a container's log, and ignores all other lines.
func ParseReports(log []byte) (reports []Report) {
	for line := range bytes.Lines(log) {
		var report Report
		if text, ok := bytes.CutPrefix(line, []byte(reportPrefix)); ok && json.Unmarshal(text, &report) == nil {
			reports = append(reports, report)
		}
	}
	return reports
}
