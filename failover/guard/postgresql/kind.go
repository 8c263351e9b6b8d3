package postgresql

import (
	"cmp"
	"context"

	"github.com/spf13/pflag"

	"tripod.dev/tripod/failover/guard"
	"tripod.dev/tripod/failover/guard/unguarded"
)

// Kind is PostgreSQL as tripod-guard knows it.
func Kind() guard.Kind {
	var cfg Config
	configAt := func(at guard.Place) Config {
		cfg.Programs, cfg.Secrets, cfg.Port, cfg.Cluster, cfg.Apart, cfg.User = at.Programs, at.Secrets, at.Port, at.Cluster, at.Apart, at.User
		cfg.TLS, cfg.Adopt, cfg.Listens = cmp.Or(at.TLS, cfg.TLS), cmp.Or(at.Adopt, cfg.Adopt), at.Listens
		cfg.IssuedTLS = at.IssuedTLS
		return cfg
	}
	return guard.Kind{
		Name: guard.ReleasedDriver, Programs: "/usr/lib/postgresql/15/bin", Port: 5432, User: "postgres",
		// tripod-guard defines these flags for all engines. Programs that embed this Kind get them here.
		Flags: func(fs *pflag.FlagSet) {
			if fs.Lookup("tls") != nil {
				return
			}
			fs.StringVar(&cfg.TLS, "tls", "/etc/tripod-db-tls", "directory with the tls.crt and tls.key that PostgreSQL presents to clients")
			fs.StringVar(&cfg.Adopt, "adopt", "", "directory on the volume with an existing PostgreSQL database to take over")
		},
		Open:      func(at guard.Place) (guard.Database, error) { return openAt(configAt(at), at) },
		Unguarded: func(at guard.Place, folder string) unguarded.Database { return Unguarded(configAt(at), folder) },
		OpenSaved: openSaved, DeleteSaved: deleteSaved,
	}
}

func openAt(cfg Config, at guard.Place) (guard.Database, error) {
	engine, copies, err := New(cfg, at.Volume, at.Processes)
	if err != nil {
		return guard.Database{}, err
	}
	return guard.Database{
		Parts: guard.Parts{
			Engine: engine, Copier: copies, Probe: engine.Listening, Waits: engine, Gate: engine,
			Gauge: NewGauge(engine), Tuner: Tuner{Engine: engine}, Vacant: copies.Vacant, Dialect: dialect{},
			Verifier: verifier{engine.programs}, Cell: engine.cells, Unqueryable: &engine.unqueryable, TestWrite: engine.testWALVolume,
			Certificates: engine.certificates, Stager: copies.newStagingArea(), LogComparer: copies,
		},
		Wait: engine.Wait,
		Rehearse: func(ctx context.Context, source string, options map[string]string) (any, error) {
			return Rehearse(ctx, engine, copies, source, options)
		},
		Releaser: copies,
	}, nil
}
