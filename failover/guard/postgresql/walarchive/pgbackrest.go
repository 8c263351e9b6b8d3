package walarchive

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/url"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/minio/minio-go/v7/pkg/s3utils"

	"tripod.dev/tripod/failover/guard/internal/dirmode"
	"tripod.dev/tripod/failover/guard/internal/nofollow"
	"tripod.dev/tripod/internal/archive"
)

const (
	directoryPrefix = "pgbackrest-"
	// stopTimeout is how long pgBackRest may take to end its child processes after SIGTERM.
	stopTimeout    = 2 * time.Second
	maxErrorLength = 400
)

// command is one run of pgBackRest.
type command struct {
	name   string
	stanza string
	args   []string
	// asOwner runs the command as the owner of the data directory.
	asOwner bool
	// prepare may write files into the command's private directory, and returns further arguments.
	prepare func(directory string) ([]string, error)
	stdout  io.Writer
}

func (r *repository) run(ctx context.Context, c command) error {
	directory, err := os.MkdirTemp(r.place.Scratch, directoryPrefix)
	if err != nil {
		return err
	}
	defer os.RemoveAll(directory)
	process := exec.CommandContext(ctx, r.program(), append([]string{"--no-config", c.name}, c.args...)...)
	if c.stanza != "" {
		process.Args = append(process.Args, "--stanza="+c.stanza)
	}
	if c.prepare != nil {
		more, err := c.prepare(directory)
		if err != nil {
			return err
		}
		process.Args = append(process.Args, more...)
	}
	store := r.store.Store
	if !r.store.AsOf.IsZero() {
		view, stop, err := serveAsOf(ctx, r.store)
		if err != nil {
			return err
		}
		defer stop()
		store = view
	}
	if process.Env, err = r.environment(store, directory); err != nil {
		return err
	}
	if c.asOwner {
		if process.SysProcAttr, err = r.switchToOwner(directory); err != nil {
			return err
		}
	}
	var stderr bytes.Buffer
	process.Dir, process.Stdout, process.Stderr, process.WaitDelay = "/", c.stdout, &stderr, stopTimeout
	process.Cancel = func() error { return process.Process.Signal(syscall.SIGTERM) }
	if err := process.Run(); err != nil {
		// The request's headers follow the message.
		message, _, _ := strings.Cut(stderr.String(), "*** Path/Query ***")
		return fmt.Errorf("pgbackrest %s failed for the store %s (%w): %.*s", c.name, r.store.Store.Name, errors.Join(ctx.Err(), err),
			maxErrorLength, strings.Join(strings.Fields(message), " "))
	}
	return nil
}

func (d *driver) program() string {
	if found, err := exec.LookPath(filepath.Join(d.place.Programs, "pgbackrest")); err == nil {
		return found
	}
	return "pgbackrest"
}

// environment is pgBackRest's whole configuration. Each variable is one option, so a value cannot add another option
// as it could in a configuration file, and no credential appears in a file or on a command line.
func (r *repository) environment(store archive.Store, directory string) ([]string, error) {
	endpoint, err := url.Parse(store.Endpoint)
	if err != nil {
		return nil, err
	}
	options := map[string]string{
		"REPO1_TYPE": "s3", "REPO1_PATH": path.Join("/", r.store.Directory(), pgBackRestPrefix),
		"REPO1_S3_ENDPOINT": store.Endpoint, "REPO1_S3_BUCKET": store.Bucket, "REPO1_S3_REGION": store.Region, "REPO1_S3_URI_STYLE": "path",
		"REPO1_S3_KEY": store.AccessKeyID, "REPO1_S3_KEY_SECRET": store.SecretAccessKey,
		"REPO1_CIPHER_TYPE": "aes-256-cbc", "REPO1_CIPHER_PASS": string(r.store.Key), "COMPRESS_TYPE": "zst",
		"IO_TIMEOUT": "30", "LOCK_PATH": directory, "SPOOL_PATH": directory, "ALLOW_ROOT": "y",
		"LOG_LEVEL_FILE": "off", "LOG_LEVEL_CONSOLE": "off", "LOG_LEVEL_STDERR": "error", "LOG_TIMESTAMP": "n",
	}
	if s3utils.IsVirtualHostSupported(*endpoint, store.Bucket) { // The package bucket addresses the store in the same way.
		options["REPO1_S3_URI_STYLE"] = "host"
	}
	if store.CA != "" {
		options["REPO1_STORAGE_CA_FILE"] = filepath.Join(directory, "ca.crt")
		if err := writeReadable(options["REPO1_STORAGE_CA_FILE"], []byte(store.CA+"\n")); err != nil {
			return nil, err
		}
	}
	variables := []string{"HOME=" + directory, "TZ=UTC"}
	for _, name := range []string{"PATH", "SSL_CERT_FILE", "SSL_CERT_DIR"} {
		if value := os.Getenv(name); value != "" {
			variables = append(variables, name+"="+value)
		}
	}
	for name, value := range options {
		variables = append(variables, "PGBACKREST_"+name+"="+value)
	}
	return variables, nil
}

// writeReadable writes a file that the owner of a command's directory can read, whatever the umask is.
func writeReadable(name string, content []byte) error {
	return errors.Join(nofollow.WriteFile(name, content, 0o644), nofollow.Chmod(name, 0o644))
}

// switchToOwner returns nil unless the sidecar is root. Root would follow links in the data directory to files that
// the database's user may not read.
func (d *driver) switchToOwner(directory string) (*syscall.SysProcAttr, error) {
	if os.Geteuid() != 0 {
		return nil, nil
	}
	var owner syscall.Stat_t
	if err := syscall.Stat(d.data(), &owner); err != nil {
		return nil, fmt.Errorf("cannot read the owner of %s: %w", d.data(), err)
	}
	return &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: owner.Uid, Gid: owner.Gid}},
		errors.Join(dirmode.AllowTraversal(d.place.Scratch), os.Lchown(directory, int(owner.Uid), int(owner.Gid)))
}

// removeStaleDirectories cleans up after a sidecar that was killed.
func (d *driver) removeStaleDirectories() {
	directories, _ := filepath.Glob(filepath.Join(d.place.Scratch, directoryPrefix+"*"))
	for _, directory := range directories {
		// File times are coarser than the clock.
		if info, err := os.Stat(directory); err == nil && info.ModTime().Before(d.started.Add(-time.Second)) {
			_ = os.RemoveAll(directory) // A directory that stays only takes space.
		}
	}
}

func (d *driver) databaseArguments() []string {
	return []string{"--pg1-path=" + d.data(), "--pg1-socket-path=" + d.socketDirectory(), fmt.Sprint("--pg1-port=", d.place.Port), "--pg1-user=postgres"}
}

// ensureStanza creates a stanza that the store lacks, or completes an interrupted creation.
func (r *repository) ensureStanza(ctx context.Context, stanza string) error {
	var present int
	prefixes := []string{archivePrefix(stanza) + "archive.info", stanzaBackupPrefix(stanza) + "backup.info"}
	for _, prefix := range prefixes {
		if ok, err := r.hasObjects(ctx, prefix, 1); err != nil {
			return err
		} else if ok {
			present++
		}
	}
	if present == len(prefixes) {
		return nil
	}
	for _, prefix := range prefixes {
		if err := r.clearUnusable(ctx, path.Dir(prefix)+"/", present == 0); err != nil {
			return err
		}
	}
	clear(r.cache.listings)
	return r.run(ctx, command{name: "stanza-create", stanza: stanza, args: append(r.databaseArguments(), "--no-online"), asOwner: true})
}

// clearUnusable empties a stanza's directory, as stanza-create requires, if nothing in it can be restored: either both
// info files with their keys are lost, or the directory has nothing else. Otherwise pgBackRest reports the damage.
func (r *repository) clearUnusable(ctx context.Context, prefix string, keysLost bool) error {
	objects, err := r.store.List(ctx, prefix)
	if err != nil {
		return err
	}
	for _, object := range objects {
		if !keysLost && strings.Contains(strings.TrimPrefix(object.Name, prefix), "/") {
			return nil
		}
	}
	return r.deleteAll(ctx, prefix, nil)
}
