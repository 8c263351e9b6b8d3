package mysqlfamily

import (
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"tripod.dev/tripod/failover/driver/traits"
	"tripod.dev/tripod/failover/internal/mysqlserver"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

// warningLifetime is how long a check reports something that the guard has already corrected.
const warningLifetime = time.Hour

// Checks holds the results of the preflight checks that the guard runs. It implements guard.Dialect,
// through which it adds them to the guard's status.
type Checks struct {
	// slowCommits is the finding of watchHangingCommits.
	slowCommits atomic.Bool

	mu       sync.Mutex
	refusal  string
	hazard   string
	warnings map[string]warning
	// moduleProblem is empty while the server has the guard's module.
	moduleProblem string
	// changedSettings are the managed settings that a client has tried to change, in order.
	changedSettings []string
}

type warning struct {
	text  string
	until time.Time
}

// setRefusal publishes why the replica must not be promoted. The error may be nil.
func (c *Checks) setRefusal(err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.refusal = ""; err != nil {
		c.refusal = err.Error()
	}
}

// setHazard publishes how a failover could lose acknowledged commits, which withdraws the condition Protected. The text may be empty.
func (c *Checks) setHazard(text string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.hazard = text
}

// setModuleError publishes why the guard's module does not protect the server. The error may be nil.
func (c *Checks) setModuleError(err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.moduleProblem = ""; err != nil {
		c.moduleProblem = "SQL statements and foreign replicas can bypass the synchronous standby, because the server runs without tripod-guard's module (" +
			err.Error() + "). Remove that cause, and restart the pod"
	}
}

func (c *Checks) warnOfSettings(names ...string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if time.Now().After(c.warnings[mysqlserver.ManagedSettingsCheck].until) {
		c.changedSettings = nil
	}
	c.changedSettings = slices.Compact(slices.Sorted(slices.Values(append(c.changedSettings, names...))))
	c.warnLocked(mysqlserver.ManagedSettingsCheck, "tripod-guard keeps the values of these settings, because the durability of commits depends on them: "+
		strings.Join(c.changedSettings, ", ")+". Remove them from the script or tool that sets them")
}

func (c *Checks) warn(check, text string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.warnLocked(check, text)
}

// warnLocked logs a warning once, because a client may repeat its cause without a pause.
func (c *Checks) warnLocked(check, text string) {
	if c.warnings == nil {
		c.warnings = map[string]warning{}
	}
	if last := c.warnings[check]; last.text != text || time.Now().After(last.until) {
		slog.Warn("a preflight check has a warning", "check", check, "warning", text)
	}
	c.warnings[check] = warning{text, time.Now().Add(warningLifetime)}
}

// isSynchronous is true if the Dataset's commits wait for a standby. A primary knows its standbys before it knows the mode.
func isSynchronous(status *agentv1.GuardStatus) bool {
	mode := status.GetKnown().GetProtection()
	return mode == agentv1.Protection_PROTECTION_ZERO_LOSS || mode == agentv1.Protection_PROTECTION_MAX_AVAILABILITY ||
		!status.GetStandby() && len(status.GetWaitsFor())+len(status.GetQuorum()) > 0
}

// Hear changes nothing.
func (*Checks) Hear(*agentv1.GuardCommand) {}

// Tell adds the checks to a status.
func (c *Checks) Tell(status *agentv1.GuardStatus) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if health := status.GetHealth(); health.GetIdle() { // a server that writes a large transaction is busy
		health.CommitsHang = c.slowCommits.Load()
	}
	status.Checks = append(status.Checks, &agentv1.CopyCheck{Name: mysqlserver.MissingTransactionsCheck, Problem: c.refusal},
		&agentv1.CopyCheck{Name: traits.DataSafetyCheck, Problem: c.hazard, Advisory: true})
	if isSynchronous(status) {
		status.Checks = append(status.Checks, &agentv1.CopyCheck{Name: traits.CommitModuleCheck, Problem: c.moduleProblem, Advisory: true})
	}
	for _, name := range []string{mysqlserver.ForeignReplicasCheck, mysqlserver.ManagedSettingsCheck} {
		check := &agentv1.CopyCheck{Name: name, Advisory: true}
		if w := c.warnings[name]; time.Now().Before(w.until) {
			check.Problem = w.text
		}
		status.Checks = append(status.Checks, check)
	}
}
