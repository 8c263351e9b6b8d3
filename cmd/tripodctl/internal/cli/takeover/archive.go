package takeover

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"tripod.dev/tripod/cmd/tripodctl/internal/cli/procedure"
	"tripod.dev/tripod/failover/driver/postgresql/parameters"
)

// pgBackRest refuses to archive when its pg1-path is not the server's data directory. These
// variables override its configuration file, for the archive command and for kubectl exec alike.
const (
	pgBackRestDataVariable   = "PGBACKREST_PG1_PATH"
	pgBackRestSocketVariable = "PGBACKREST_PG1_SOCKET_PATH"
)

// archiveAttempts is how often PostgreSQL tries to archive a segment before it pauses.
const archiveAttempts = 3

// checkPaths reports the settings that name the data directory when the takeover moves it.
func (s survey) checkPaths(l layout, f *findings) {
	if l.data == l.guardedData() {
		f.note("PostgreSQL's Unix socket will move to %s. Update the sidecars and backup jobs that use it.", l.socketDirectory())
		return
	}
	f.note("PostgreSQL's data directory will move to %s and the Unix socket to %s. Update the sidecars and backup jobs that use them.",
		l.guardedData(), l.socketDirectory())
	namesData := regexp.MustCompile(`(^|[\s='":,>])(` + regexp.QuoteMeta(l.data) + `|` + regexp.QuoteMeta(s.Data) + `|\$\{?PGDATA)($|[\s/'";}])`)
	for _, name := range slices.Sorted(maps.Keys(s.Strings)) {
		value := s.Strings[name]
		switch {
		case !namesData.MatchString(value) || slices.Contains(parameters.Owned(), name) || name == "log_directory":
		case name == "archive_command" && strings.Contains(value, "pgbackrest"):
			f.miss("archive_command names the data directory %s, which Tripod will move to %s. Remove --pg1-path from archive_command, "+
				"and set pg1-path in pgBackRest's configuration file instead",
				l.data, l.guardedData())
		default:
			f.miss("%s would break, because it names the data directory %s, which moves to %s. Use a path relative to the data directory, such as %%p, "+
				"or one outside of it",
				name, l.data, l.guardedData())
		}
	}
}

// noteArchiving says what happens to WAL archiving.
func (s survey) noteArchiving(l layout, f *findings) {
	if l.pgBackRest {
		f.note("The database container gets the environment variables %s=%s and %s=%s. Give the same values to any pgBackRest that runs elsewhere, "+
			"such as a sidecar or a repository host.",
			pgBackRestDataVariable, l.guardedData(), pgBackRestSocketVariable, l.socketDirectory())
	}
	if s.Archiving {
		f.note("After a failover the new primary runs the same archive_command, so every cluster must reach the same archive.")
	}
	if s.ArchiverFailing {
		f.note("WAL archiving is failing already (see pg_stat_archiver), so this command's final check of archiving will fail too.")
	}
}

// verifyArchiving has the guarded primary archive one WAL segment.
func (t *execution) verifyArchiving(ctx context.Context) error {
	var start struct {
		Segment  string
		Failures int
	}
	data := t.layout.guardedData()
	ask := func(query string, into any) error {
		answer, err := t.script(ctx, t.Cluster, inside, data, query)
		if err != nil {
			return err
		}
		_, result, _ := bytes.Cut(answer, []byte("\n")) // the first line is the owner of the files
		return json.Unmarshal(result, into)
	}
	if err := procedure.Await(ctx, "the database answers", func() (bool, error) {
		return true, ask(`SELECT json_build_object('failures', failed_count, 'segment', CASE WHEN current_setting('archive_mode') <> 'off' AND NOT pg_is_in_recovery()
			AND current_setting('archive_command') || current_setting('archive_library') <> '' THEN pg_walfile_name(pg_switch_wal()) END) FROM pg_stat_archiver`, &start)
	}); err != nil || start.Segment == "" {
		return err
	}
	var now struct{ Archived, Failing bool }
	err := procedure.Await(ctx, "WAL segment "+start.Segment+" is archived", func() (bool, error) {
		err := ask(fmt.Sprintf(`SELECT json_build_object('archived', NOT EXISTS (SELECT FROM pg_ls_archive_statusdir() WHERE name = '%s.ready'),
			'failing', failed_count >= %d) FROM pg_stat_archiver`, start.Segment, start.Failures+archiveAttempts), &now)
		return now.Archived || now.Failing, err
	})
	if err != nil || !now.Archived {
		return fmt.Errorf("the database runs under Tripod, but it has not archived WAL segment %s, and WAL will fill its volume. "+
			"Fix the archive_command error that `kubectl --context %s -n %s logs %s` shows.\nTripod has changed the environment of archive_command. "+
			"The data directory is now %s, "+
			"and the socket directory and HOME are %s. archive_command gets no PG* variables except PGBACKREST_*",
			start.Segment, t.Cluster, t.Set.Namespace, t.pod().Name, data, t.layout.socketDirectory())
	}
	return nil
}
