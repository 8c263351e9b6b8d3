package mariadb

import (
	"context"
	"errors"
	"maps"
	"os"
	"slices"
	"strings"
	"sync/atomic"

	"tripod.dev/tripod/failover/guard/internal/vetting"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

// tuner implements guard.Tuner. It validates new options beside the running database. They take
// effect at the next start, which a rollout brings about.
type tuner struct {
	*place
	// wanted are the options that were validated last, accepted those of them to run with, and
	// started those of the last start. They are the worker's alone.
	wanted, accepted, started map[string]string
	refusal                   error
	facts                     atomic.Pointer[agentv1.SettingFacts]
}

// SetOptions validates the options, and publishes which of them wait for a restart.
func (t *tuner) SetOptions(ctx context.Context, wanted map[string]string) error {
	t.validate(ctx, wanted)
	t.publish()
	return ctx.Err()
}

// SettingFacts may be called at any moment.
func (t *tuner) SettingFacts() *agentv1.SettingFacts {
	if facts := t.facts.Load(); facts != nil {
		return facts
	}
	return &agentv1.SettingFacts{}
}

// start returns the options that the database shall start with.
func (t *tuner) start(ctx context.Context, wanted map[string]string) map[string]string {
	t.validate(ctx, wanted)
	t.started = t.accepted
	t.publish()
	return t.started
}

// validate does not try the same options twice: a promotion must not wait for that.
func (t *tuner) validate(ctx context.Context, wanted map[string]string) {
	if maps.Equal(wanted, t.wanted) {
		return
	}
	accepted, refusal := vetting.Accept(wanted, t.accepted, func(options, _ map[string]string) error { return t.tryOptions(ctx, options) })
	if ctx.Err() == nil { // a trial that was interrupted has validated nothing
		t.wanted, t.accepted, t.refusal = maps.Clone(wanted), accepted, refusal
	}
}

func (t *tuner) publish() {
	facts := &agentv1.SettingFacts{Options: t.wanted}
	if t.refusal != nil {
		facts.Refusal = strings.ReplaceAll(t.refusal.Error(), "\n", "; ")
	}
	names := slices.AppendSeq(slices.Collect(maps.Keys(t.started)), maps.Keys(t.accepted))
	slices.Sort(names)
	facts.PendingRestart = slices.DeleteFunc(slices.Compact(names), func(name string) bool { return t.started[name] == t.accepted[name] })
	t.facts.Store(facts)
}

// tryOptions has MariaDB itself parse the options. With --help it does that, resolves the character
// set and the collation, and exits before it opens any data.
func (p *place) tryOptions(ctx context.Context, options map[string]string) error {
	directory := p.Volume.Path("run", "trial")
	args, err := p.arguments(directory, 0, options)
	if err != nil {
		return err
	}
	if err := p.makeFolder(directory); err != nil {
		return err
	}
	defer os.RemoveAll(directory)
	trial, reason := p.tool("sbin/mariadbd", append(args, "--help", "--verbose")...), ""
	trial.Progress = func(line string) bool {
		if !strings.Contains(line, "[Warning]") && !strings.Contains(line, "[Note]") && reason == "" {
			reason = line
		}
		return false
	}
	if _, err := p.Processes.Output(ctx, trial, ""); err == nil || reason == "" {
		return err
	}
	for _, prefix := range []string{"[ERROR] ", "mariadbd: "} {
		if _, after, found := strings.Cut(reason, prefix); found {
			reason = after
		}
	}
	return errors.New(reason)
}
