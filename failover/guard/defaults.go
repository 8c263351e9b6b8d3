package guard

import (
	"context"
	"errors"

	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

// withDefaults stands in for the parts that a database may do without.
func (p Parts) withDefaults() Parts {
	if p.Waits == nil {
		p.Waits = absent{}
	}
	if p.Gate == nil {
		p.Gate = absent{}
	}
	if p.Gauge == nil {
		p.Gauge = absent{}
	}
	if p.Tuner == nil {
		p.Tuner = absent{}
	}
	if p.Dialect == nil {
		p.Dialect = absent{}
	}
	if p.Unqueryable == nil {
		p.Unqueryable = absent{}
	}
	if p.Certificates == nil {
		p.Certificates = absent{}
	}
	if p.Stager == nil {
		p.Stager = noStager{}
	}
	if p.TestWrite == nil {
		p.TestWrite = func() error { return nil }
	}
	if p.CrashCheck == nil {
		p.CrashCheck = func() *agentv1.CrashCheck { return nil }
	}
	return p
}

// absent promises nothing and measures nothing.
type absent struct{}

func (absent) Prepare(context.Context) {}
func (absent) Enforced() (bool, string) {
	return false, "tripod-guard does not monitor whether this database's commits wait for a standby"
}
func (absent) Awaits() []string                        { return nil }
func (absent) Progress() (*agentv1.WorkProgress, bool) { return nil, false }
func (absent) Room() (size, free int64)                { return 0, 0 }
func (absent) SettingFacts() *agentv1.SettingFacts     { return nil }
func (absent) Hear(*agentv1.GuardCommand)              {}
func (absent) Tell(*agentv1.GuardStatus)               {}
func (absent) State() *agentv1.UnqueryableStandby      { return nil }
func (absent) StopServingWAL()                         {}

func (absent) Report() (*agentv1.ServerCertificate, string) { return nil, "" }

func (absent) ServeWAL(context.Context) error {
	return errors.New("tripod-guard cannot serve the log of this kind of database")
}

func (absent) Cancelled(ctx context.Context) (int64, error) {
	<-ctx.Done()
	return 0, ctx.Err()
}

func (absent) SetOptions(context.Context, map[string]string) error {
	return errors.New("the database cannot change these settings while running, and will apply them at its next start")
}
