// Package mysqlfamily holds what the guards of MariaDB and MySQL share: the layout of the volume,
// the replacement of a data directory, a replica's reports, events, options, drills and table scans.
package mysqlfamily

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"tripod.dev/tripod/failover/guard"
	"tripod.dev/tripod/failover/guard/internal/dirmode"
	"tripod.dev/tripod/failover/guard/internal/nofollow"
	"tripod.dev/tripod/failover/guard/internal/passwd"
	"tripod.dev/tripod/failover/guard/internal/servertls"
	"tripod.dev/tripod/failover/guard/process"
	"tripod.dev/tripod/internal/durable"
	"tripod.dev/tripod/internal/mysql/server"
	"tripod.dev/tripod/internal/netprobe"
)

// Place is one replica's volume and its environment.
type Place struct {
	guard.Place
	// Product is MariaDB or MySQL. In lower case it names the socket and the certificate.
	Product string
	// OSUser runs the guard, and Admin is the account that it logs in to over the local socket.
	OSUser, Admin string
	// Certificates keeps the server's certificate and the CAs of its sources.
	Certificates *servertls.Keeper
	// Replay keeps a verification from pausing the SQL thread while the guard reconfigures replication.
	Replay ReplayLock
	// guardPassword is set if the guard logs in to its own account instead of Admin.
	guardPassword string
	// acknowledging is incremented before and after the guard connects to its primary as a semi-synchronous replica.
	acknowledging atomic.Int64
	// module is nil unless the place has a Lifecycle.
	module *serverModule
}

// NewPlace prepares the volume. Admin is initially the name of the guard's OS user.
func NewPlace(at guard.Place, product string) (*Place, error) {
	// Socket authentication compares user names, and clones copy the accounts. An unnamed UID is therefore
	// called root, so that it can log in to a database that a guard with root has created, and vice versa.
	self, err := passwd.Ensure(os.Geteuid(), os.Getegid(), "root")
	if err != nil {
		return nil, err
	}
	p := &Place{Place: at, Product: product, OSUser: self, Admin: self}
	p.Certificates = p.newCertificateKeeper()
	if p.User != nil {
		for _, directory := range append(dirmode.ParentsOnClaim(p.Volume.Path()), p.Volume.Path()) {
			err = errors.Join(err, dirmode.AllowTraversal(directory))
		}
		if err != nil {
			return nil, fmt.Errorf("cannot give the database's user access to the volume: %w", err)
		}
	}
	return p, p.MakeDirectory(p.Volume.Path("run"))
}

// Data returns a path in the data directory.
func (p *Place) Data(names ...string) string {
	return p.Volume.Path(append([]string{"data"}, names...)...)
}

// Socket returns the path of the server's Unix socket.
func (p *Place) Socket() string { return p.Volume.Path("run", strings.ToLower(p.Product)+".sock") }

// Local is the guard's login; its writes stay out of the log.
func (p *Place) Local() server.Login {
	if p.guardPassword != "" {
		return server.Login{Address: p.Socket(), Local: true, Guard: true, User: guardUser, Password: p.guardPassword}
	}
	return server.Login{Address: p.Socket(), Local: true, Guard: true, User: p.Admin}
}

// Logged is the guard's login for writes that every copy shall get.
func (p *Place) Logged() server.Login {
	login := p.Local()
	login.Logged = true
	return login
}

// MakeDirectory creates a directory that belongs to the database's user.
func (p *Place) MakeDirectory(path string) error {
	return errors.Join(os.MkdirAll(path, 0o700), p.Own(path))
}

// Own gives a file to the database's user.
func (p *Place) Own(path string) error {
	if p.User == nil {
		return nil
	}
	return os.Lchown(path, int(p.User.Uid), int(p.User.Gid))
}

// Secret reads a key of the credentials Secret.
func (p *Place) Secret(name string) (string, error) {
	content, err := os.ReadFile(filepath.Join(p.Secrets, name))
	value := strings.TrimRight(string(content), "\r\n")
	if err != nil || value == "" {
		return "", errors.Join(fmt.Errorf("the credentials Secret, mounted at %s, needs the key %s", p.Secrets, name), err)
	}
	return value, nil
}

// Tool describes a binary of the database that reads no configuration file.
func (p *Place) Tool(program string, args ...string) process.Spec {
	return process.Spec{Path: filepath.Join(p.Programs, program), Args: append([]string{"--no-defaults"}, args...),
		Dir: p.Volume.Path("run"), User: p.User,
		Env: append(p.inheritedEnvironment(), "PATH=/usr/sbin:/usr/bin:/sbin:/bin", "LC_ALL=C", "TMPDIR="+p.Volume.Path("run"))}
}

// Listening implements guard.Probe.
func (p *Place) Listening(ctx context.Context) bool {
	err := netprobe.TCP(ctx, net.JoinHostPort("127.0.0.1", strconv.Itoa(p.Port)), time.Second)
	return !errors.Is(err, syscall.ECONNREFUSED)
}

// Exists reports whether a file exists.
func Exists(path string) bool {
	_, err := os.Lstat(path)
	return err == nil
}

// Series lists the files of a log, the oldest first.
func (p *Place) Series(name string) ([]string, error) { return SeriesIn(p.Data(), name) }

// SeriesIn is Series for another data directory.
func SeriesIn(directory, name string) ([]string, error) {
	entries, err := os.ReadDir(directory)
	var files []string
	for _, entry := range entries {
		if numbered, _ := filepath.Match(name+".[0-9]*[0-9]", entry.Name()); numbered && entry.Type().IsRegular() {
			files = append(files, filepath.Join(directory, entry.Name()))
		}
	}
	slices.SortFunc(files, CompareInSeries)
	return files, err
}

// CompareInSeries orders the files of a series by their numbers, which can outgrow six digits.
func CompareInSeries(a, b string) int { return cmp.Or(len(a)-len(b), cmp.Compare(a, b)) }

// ConnectToSource logs in to another copy as the replication user, with the Secret's password or
// else with the last one that was accepted. A new Secret does not reach all clusters at once.
func (p *Place) ConnectToSource(ctx context.Context, address string) (*server.Client, string, error) {
	current, err := p.Secret("replication-password")
	if err != nil {
		return nil, "", err
	}
	file, passwords := p.Volume.Path("tripod", "replication-password"), []string{current}
	last, err := nofollow.ReadFile(file)
	if err == nil {
		passwords = slices.Compact(append(passwords, string(last)))
	}
	source, password, err := server.Connect(ctx, p.SourceLogin(address, server.ReplicationUser, ""), passwords)
	if err != nil {
		return nil, "", fmt.Errorf("cannot log in to the database at %s: %w", address, err)
	}
	if password != string(last) {
		_ = durable.WriteConcurrently(file, []byte(password)) // the Secret's password works without the file
	}
	return source, password, nil
}
