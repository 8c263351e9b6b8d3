package effector_test

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	"tripod.dev/tripod/internal/archive"
	"tripod.dev/tripod/internal/archive/bucket"
	"tripod.dev/tripod/internal/archive/restorejob"
	"tripod.dev/tripod/test/freeport"
)

// startArchiveCommand runs `tripod-guard archive run` as the user of the center's guard.
func (f *fleet) startArchiveCommand(name string, config archive.Config, flags ...string) (stop func()) {
	c := f.centers[name]
	text, err := json.Marshal(config)
	must(f.t, errors.Join(err, os.WriteFile(filepath.Join(c.dir, "archive.json"), text, 0o644)))
	passwd, _ := os.ReadFile(filepath.Join(c.dir, "passwd"))
	sidecar := exec.Command("unshare", slices.Concat([]string{"--pid", "--fork", "--kill-child", "--mount-proc"}, f.asUser(c),
		[]string{guardBinary, "archive", "run", "--volume", f.volume(name), "--config", filepath.Join(c.dir, "archive.json")}, flags)...)
	must(f.t, os.WriteFile(filepath.Join(c.dir, "passwd"), passwd, 0o666)) // asUser has removed the running guard's entry.
	sidecar.Stderr = f.t.Output()
	must(f.t, sidecar.Start())
	stop = func() { signalNamespace(sidecar, syscall.SIGKILL) }
	f.t.Cleanup(stop)
	return stop
}

// awaitStatus waits for the sidecar's report about a store.
func (f *fleet) awaitStatus(name string, store int, what string, met func(archive.StoreStatus) bool) archive.StoreStatus {
	f.t.Helper()
	var status archive.Status
	defer func() {
		if f.t.Failed() {
			f.t.Logf("status of %s: %+v", name, status)
		}
	}()
	wait(f.t, 10*time.Minute, what, func() bool {
		status = archive.Status{}
		content, _ := os.ReadFile(f.volume(name, archive.StatusFile))
		return json.Unmarshal(content, &status) == nil && len(status.Stores) > store && met(status.Stores[store])
	})
	return status.Stores[store]
}

// signalNamespace signals the first process below an unshare, and returns when all have ended.
func signalNamespace(unshare *exec.Cmd, s syscall.Signal) {
	if unshare.ProcessState == nil {
		_ = syscall.Kill(append(below(unshare.Process.Pid), unshare.Process.Pid)[0], s)
		_ = unshare.Wait()
	}
}

// restorePod stands for the two containers of a restore's pod.
type restorePod struct {
	directory string
	port      int
	// fetchPrograms and servePrograms are the containers' --programs.
	fetchPrograms, servePrograms string
}

func (p restorePod) data() string { return filepath.Join(p.directory, "claim", "data") }

// runRestorePod returns when the restored database is ready. A guard can copy it from the returned address.
func (f *fleet) runRestorePod(p restorePod, store bucket.Bucket, target archive.Target) (address string, stop func()) {
	claim, jobFile, passwd := filepath.Dir(p.data()), filepath.Join(p.directory, "job.json"), filepath.Join(p.directory, "passwd")
	job, err := json.Marshal(restorejob.Job{Archive: store.ID, Store: store.Store, Key: store.Key, Target: target})
	must(f.t, errors.Join(err, os.WriteFile(jobFile, job, 0o644), os.Mkdir(claim, 0o700), os.Chown(claim, arbitraryUID, 0),
		os.WriteFile(passwd, nil, 0o600), os.Chown(passwd, arbitraryUID, 0)))
	container := func(programs string, args ...string) *exec.Cmd {
		c := exec.Command("unshare", append([]string{"--pid", "--fork", "--kill-child", "--mount-proc", "sh", "-c", `mount --bind "$0" /etc/passwd && exec "$@"`, passwd,
			"setpriv", fmt.Sprint("--reuid=", arbitraryUID), "--regid=0", "--clear-groups", "--bounding-set=-all", guardBinary, "restore",
			"--driver", cmp.Or(f.driver, "postgresql"), "--programs", programs, "--volume", claim, "--owner", restoreUID, "--job", jobFile,
			"--port", fmt.Sprint(p.port), "--result=/dev/null", "--secrets", filepath.Join(f.centers[f.primary].dir, "secrets")}, args...)...)
		c.Stderr, c.Env = f.t.Output(), append(os.Environ(), restorejob.DatasetVariable+"="+dataset.GetName())
		return c
	}
	must(f.t, container(p.fetchPrograms, "fetch").Run())
	address = freeport.Addresses(f.t, 1)[0]
	serve := container(p.servePrograms, "serve", "--readiness", address)
	must(f.t, serve.Start())
	stop = func() { signalNamespace(serve, syscall.SIGKILL) }
	f.t.Cleanup(stop)
	wait(f.t, 10*time.Minute, "the restore is ready", func() bool {
		probe, err := net.Dial("tcp", address)
		return err == nil && probe.Close() == nil
	})
	return address, stop
}
