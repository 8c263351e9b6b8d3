package postgresql

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"strconv"
	"strings"

	"google.golang.org/protobuf/proto"

	"tripod.dev/tripod/failover/driver/postgresql/parameters"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

// defaults are where the guard differs from PostgreSQL unless an option says otherwise.
var defaults = map[string]string{
	"max_connections":              "100",
	"shared_buffers":               "64MB",
	"wal_keep_size":                "256MB",
	"max_wal_size":                 "1GB",
	"max_wal_senders":              "16",
	"max_replication_slots":        "32",
	"wal_level":                    "replica",
	"hot_standby_feedback":         "on",
	"max_standby_streaming_delay":  "1s",
	"wal_sender_timeout":           "5s",
	"wal_receiver_timeout":         "5s",
	"wal_receiver_status_interval": "1s",
	"wal_retrieve_retry_interval":  "250ms",
	"tcp_keepalives_idle":          "5",
	"tcp_keepalives_interval":      "2",
	"tcp_keepalives_count":         "3",
	"ssl_min_protocol_version":     "TLSv1.2",
	"password_encryption":          "scram-sha-256",
}

// limits are the settings in which a replica must not be below its primary (PostgreSQL's
// manual, "Hot Standby"): pg_controldata's name, and the value where nobody sets another.
var limits = map[string]struct{ control, standard string }{
	"max_connections":           {"max_connections setting", defaults["max_connections"]},
	"max_worker_processes":      {"max_worker_processes setting", "8"},
	"max_wal_senders":           {"max_wal_senders setting", defaults["max_wal_senders"]},
	"max_prepared_transactions": {"max_prepared_xacts setting", "0"},
	"max_locks_per_transaction": {"max_locks_per_xact setting", "64"},
}

// userSettings are the defaults and the options. The guard trusts no agent with its own
// settings: an option that would do harm is left out, and named.
func userSettings(options map[string]string) (settings map[string]string, leftOut error) {
	settings = maps.Clone(defaults)
	for _, name := range sortedKeys(options) {
		if name == parameters.Commits || parameters.IsFile(name) {
			continue
		}
		if err := parameters.Harm(name, options[name]); err != nil {
			leftOut = errors.Join(leftOut, err)
		} else {
			settings[name] = options[name]
		}
	}
	return settings, leftOut
}

// tuning is what the engine knows of its options.
type tuning struct {
	// started are the options with which the running database started.
	started map[string]string
	// atStart are the settings that the running database takes only at a start; nil until it was asked.
	atStart []string
	// wanted are the options that were vetted last, and refusal what was refused of them.
	wanted  map[string]string
	refusal error
}

// Tuner implements guard.Tuner.
type Tuner struct{ *Engine }

// SetOptions reloads the running database with new options.
func (e Tuner) SetOptions(ctx context.Context, wanted map[string]string) error {
	e.settings.Options = e.vet(ctx, wanted)
	if err := e.Configure(ctx, e.settings); err != nil {
		return err
	}
	e.publish(ctx)
	return nil
}

// SettingFacts may be called at any moment.
func (e Tuner) SettingFacts() *agentv1.SettingFacts {
	facts := &agentv1.SettingFacts{BelowPrimary: e.belowPrimary.Load()}
	proto.Merge(facts, e.facts.Load())
	if err := e.certificates.Refusal(); err != nil && facts.GetRefusal() == "" {
		facts.Refusal = err.Error()
	}
	return facts
}

// vet returns the options to run with. The same options are not tried twice: a promotion
// must not wait for that.
func (e Tuner) vet(ctx context.Context, wanted map[string]string) map[string]string {
	if maps.Equal(wanted, e.wanted) {
		return e.settings.GetOptions()
	}
	accepted, refusal := trial{e.place}.vet(ctx, wanted, e.settings.GetOptions())
	if ctx.Err() != nil { // a trial that was ended has judged nothing
		return e.settings.GetOptions()
	}
	e.wanted, e.refusal = maps.Clone(wanted), refusal
	return accepted
}

// publish shows the guard what was refused, and the options that wait for a restart.
func (e Tuner) publish(ctx context.Context) {
	facts := &agentv1.SettingFacts{Options: e.wanted}
	i, _ := choose(e.installed, e.data())
	if err := errors.Join(e.refusal, parameters.CheckVersion(i.major, i.minor)); err != nil {
		facts.Refusal = strings.ReplaceAll(err.Error(), "\n", "; ")
	}
	then, _ := userSettings(e.started)
	now, _ := userSettings(e.settings.GetOptions())
	if e.atStart == nil && !maps.Equal(then, now) {
		names, err := e.ask(ctx, "SELECT lower(name) FROM pg_settings WHERE context = 'postmaster' ORDER BY 1")
		if e.atStart = strings.Fields(string(names)); err != nil {
			e.atStart, facts.Options = nil, e.facts.Load().GetOptions() // so the agent sets the options again
		}
	}
	for _, name := range e.atStart {
		if then[name] != now[name] {
			facts.PendingRestart = append(facts.PendingRestart, name)
		}
	}
	e.facts.Store(facts)
}

// take makes s the engine's settings; starting says that the database starts with them.
func (e Tuner) take(ctx context.Context, s *agentv1.DatabaseSettings, starting bool) {
	accepted := e.vet(ctx, s.GetOptions())
	e.settings = proto.CloneOf(s)
	e.settings.Options = accepted
	if starting {
		e.started, e.atStart = accepted, nil
	}
	e.publish(ctx)
}

// raisedLimits returns the arguments that lift a replica to its primary's limits, as the
// replayed log has told them. On the command line they win over ALTER SYSTEM.
func (e Tuner) raisedLimits(c control, altered map[string]string) (args []string) {
	for name, limit := range limits {
		own, _ := strconv.Atoi(cmp.Or(altered[name], e.started[name], limit.standard))
		if needed, _ := strconv.Atoi(c.fields[limit.control]); needed > own {
			args = append(args, "-c", fmt.Sprintf("%s=%d", name, needed))
		}
	}
	return args
}

// recoveryOptions are those without which a stopped copy may not get through its own log:
// prepared transactions and logical slots need the settings under which they were made.
func recoveryOptions(c control) map[string]string {
	options := map[string]string{}
	for name, limit := range limits {
		options[name] = cmp.Or(c.fields[limit.control], limit.standard)
	}
	if c.fields["wal_level setting"] == "logical" {
		options["wal_level"] = "logical"
	}
	return options
}
