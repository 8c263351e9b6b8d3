package planning

import (
	"fmt"
	"time"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// Intervals and limits of a plan run, by wall clock.
const (
	// ProgressInterval is the interval at which the states alone are recorded. The interval grows with the
	// number of applications, because the journal of a thousand is 400 KB.
	ProgressInterval               = time.Second
	ProgressIntervalPerApplication = 5 * time.Millisecond
	// TargetTimeout is how long an application may look for a target before it counts as stuck. The next
	// timeout is how long its run may take. After either, the next wave stops waiting for it.
	TargetTimeout = 10 * time.Second
	RunTimeout    = 2 * time.Minute
	// MaxStartsPerTurn limits the runs that one turn creates, so that the first ones progress while the last
	// are written.
	MaxStartsPerTurn = 64
)

// maxJournalBytes is the store's limit for one object, less a reserve for the rest of the run.
const maxJournalBytes = 1536<<10 - 96<<10

// JournalBytes estimates the largest size of the applications' entries in a plan run, with their approvals, losses and evidence.
func JournalBytes(apps []*v1alpha1.Application) (size int) {
	for _, app := range apps {
		size += entryBytes(app.Namespace, app.Name)
		for _, dependency := range app.Spec.DependsOn {
			size += len(`"/",`) + len(dependency.Namespace) + len(dependency.Name)
		}
	}
	return size
}

func entryBytes(namespace, name string) int {
	const textBytes, mentionsOfName = 480, 6
	return textBytes + mentionsOfName*(len(namespace)+len(name))
}

// MessageBytes is the total length of the messages that the entries of a plan run can have. The evidence repeats each
// message, and the largest run takes the space for them from the reserve.
func MessageBytes(entries []v1alpha1.RunApplication) int {
	free := maxJournalBytes + 32<<10
	for i := range entries {
		free -= entryBytes(entries[i].Namespace, entries[i].Name)
		for _, dependency := range entries[i].After {
			free -= len(`"",`) + len(dependency)
		}
	}
	return free / 2
}

// WhyTooLarge explains why one run cannot hold the applications, or is empty. Such a run could never save its progress.
func WhyTooLarge(apps []*v1alpha1.Application) string {
	size := JournalBytes(apps)
	if size <= maxJournalBytes {
		return ""
	}
	return fmt.Sprintf("one run cannot record %d applications, but only about %d of them. Divide them among several plans",
		len(apps), len(apps)*maxJournalBytes/size)
}
