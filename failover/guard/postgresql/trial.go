package postgresql

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"tripod.dev/tripod/failover/driver/postgresql/parameters"
	"tripod.dev/tripod/failover/guard/internal/vetting"
)

// trial lets PostgreSQL itself judge options, beside a database that may run. Its folder has
// the copy's pg_control and no data, so a server that starts there ends before its recovery.
type trial struct{ *place }

func (t trial) folder(names ...string) string {
	return t.volume.Path(append([]string{"tripod", "trial"}, names...)...)
}

// vet returns the options to run with. A refused one keeps its value of last, so that a typing
// error stops no database. Where PostgreSQL cannot be asked, it gets them all.
func (t trial) vet(ctx context.Context, wanted, last map[string]string) (accepted map[string]string, refusal error) {
	if maps.Equal(wanted, last) {
		return maps.Clone(wanted), nil
	}
	defer os.RemoveAll(t.folder())
	if t.prepare() != nil {
		return maps.Clone(wanted), nil
	}
	return vetting.Accept(wanted, last, func(options, good map[string]string) error { return t.try(ctx, options, good) })
}

func (t trial) prepare() error {
	if err := errors.Join(os.RemoveAll(t.folder()), t.ownFolder(t.folder()), t.ownFolder(t.folder("global")), t.ownFolder(t.folder("pg_notify"))); err != nil {
		return err
	}
	for _, name := range []string{"PG_VERSION", filepath.Join("global", "pg_control")} {
		if err := errors.Join(copyFile(t.data(name), t.folder(name)), t.own(t.folder(name))); err != nil {
			return err
		}
	}
	err := t.certificates.Install()
	return err
}

// try goes as far as a start that has loaded its libraries and its certificates. Rules that
// are as in good are not tried again.
func (t trial) try(ctx context.Context, options, good map[string]string) error {
	settings, err := userSettings(options)
	if err != nil {
		return err
	}
	// A library that sessions cannot load would end every one of them.
	libraries := []string{settings["shared_preload_libraries"], settings["session_preload_libraries"], settings["local_preload_libraries"]}
	settings["shared_preload_libraries"] = strings.Join(slices.DeleteFunc(libraries, func(l string) bool { return l == "" }), ",")
	args := []string{"-D", t.folder(), "--config-file=/dev/null", "-C", "shared_memory_size", "--ssl=on",
		"--ssl_cert_file=" + t.served(), "--ssl_key_file=" + t.served()}
	for _, name := range sortedKeys(settings) {
		args = append(args, "-c", name+"="+settings[name])
	}
	if _, err := t.tool(ctx, "", "postgres", args...); err != nil {
		return errors.New(after(err.Error(), "status 1: ", "FATAL: "))
	}
	if rules := options[parameters.Rules]; rules != "" && rules != good[parameters.Rules] {
		return t.tryRules(ctx, rules)
	}
	return nil
}

// tryRules starts a server, which reads its rules before it misses its data.
func (t trial) tryRules(ctx context.Context, rules string) error {
	if err := t.writeOwned(t.folder("pg_hba.conf"), []byte(rules), 0o600); err != nil {
		return err
	}
	_, err := t.tool(ctx, "", "postgres", "-D", t.folder(), "--config-file=/dev/null", "--hba_file="+t.folder("pg_hba.conf"), "--ident_file=/dev/null",
		"--listen_addresses=", "--unix_socket_directories=.", "--shared_buffers=1MB", "--log_line_prefix=",
		"--ssl=on", "--ssl_cert_file="+t.served(), "--ssl_key_file="+t.served())
	if log, _, refused := strings.Cut(fmt.Sprint(err), " FATAL: could not load"); refused {
		why, _, _ := strings.Cut(after(log, "LOG: "), " of configuration file")
		return errors.New(why)
	}
	return nil
}

// after cuts text behind the last place of each mark that it has.
func after(text string, marks ...string) string {
	for _, mark := range marks {
		if i := strings.LastIndex(text, mark); i >= 0 {
			text = text[i+len(mark):]
		}
	}
	return text
}
