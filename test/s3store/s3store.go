// Package s3store runs a real S3 server, versitygw, for tests.
package s3store

import (
	"context"
	"crypto/tls"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"k8s.io/apimachinery/pkg/util/wait"

	"tripod.dev/tripod/internal/archive"
	"tripod.dev/tripod/test/authority"
	"tripod.dev/tripod/test/freeport"
)

// Server is an S3 server with TLS and one bucket.
type Server struct {
	Store archive.Store
	// Client has the same credentials as Store.
	Client *minio.Client

	t         testing.TB
	directory string
	address   string
	process   *exec.Cmd
}

// Start runs a server until the test ends. If locked is true, the bucket keeps every version for a day in compliance mode.
func Start(t testing.TB, name string, locked bool) *Server {
	t.Helper()
	if _, err := os.Stat(program()); err != nil {
		t.Skip("this test needs the S3 server, which `make s3-server` builds")
	}
	s := &Server{t: t, directory: t.TempDir(), address: freeport.Addresses(t, 1)[0]}
	ca := authority.New(t, "stores")
	ca.Write(t, s.directory, ca.Issue(t, name))
	s.Store = archive.Store{Name: name, Endpoint: "https://" + s.address, Bucket: "archive", Prefix: "fleet", Region: "us-east-1",
		AccessKeyID: "access", SecretAccessKey: "secret-of-" + name, CA: string(ca.PEM())}
	var err error
	s.Client, err = minio.New(s.address, &minio.Options{Creds: credentials.NewStaticV4(s.Store.AccessKeyID, s.Store.SecretAccessKey, ""), Secure: true,
		Region: s.Store.Region, MaxRetries: 1, Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: ca.Pool()}, DisableKeepAlives: true}})
	s.check(err)
	s.check(os.Mkdir(filepath.Join(s.directory, "buckets"), 0o700))
	s.check(os.Mkdir(filepath.Join(s.directory, "versions"), 0o700))
	t.Cleanup(s.Stop)
	s.Restart()
	s.check(s.Client.MakeBucket(t.Context(), s.Store.Bucket, minio.MakeBucketOptions{ObjectLocking: locked}))
	if locked {
		s.check(s.Client.SetObjectLockConfig(t.Context(), s.Store.Bucket, new(minio.Compliance), new(uint(1)), new(minio.Days)))
	}
	return s
}

// program is the path of the server in the checkout that contains the working directory.
func program() string {
	for directory, _ := os.Getwd(); directory != filepath.Dir(directory); directory = filepath.Dir(directory) {
		if _, err := os.Stat(filepath.Join(directory, "go.mod")); err == nil {
			return filepath.Join(directory, "bin", "versitygw")
		}
	}
	return ""
}

func (s *Server) check(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal("S3 server: ", err)
	}
}

// Stop kills the server. Its data stays.
func (s *Server) Stop() {
	if s.process != nil {
		_ = s.process.Process.Kill() // It may have ended already.
		_ = s.process.Wait()         // It reports the kill.
		s.process = nil
	}
}

// Hang makes the server accept connections and never answer, until Stop or Restart.
func (s *Server) Hang() { s.check(s.process.Process.Signal(syscall.SIGSTOP)) }

// Restart starts the server on its address, and waits until it answers.
func (s *Server) Restart() {
	s.t.Helper()
	s.Stop()
	s.process = exec.Command(program(), "--quiet", "--port", s.address,
		"--cert", filepath.Join(s.directory, "tls.crt"), "--key", filepath.Join(s.directory, "tls.key"),
		"posix", "--versioning-dir", filepath.Join(s.directory, "versions"), filepath.Join(s.directory, "buckets"))
	s.process.Env = []string{"ROOT_ACCESS_KEY=" + s.Store.AccessKeyID, "ROOT_SECRET_KEY=" + s.Store.SecretAccessKey, "AWS_EC2_METADATA_DISABLED=true"}
	if err := s.process.Start(); err != nil {
		s.process = nil
		s.check(err)
	}
	s.check(wait.PollUntilContextTimeout(s.t.Context(), 20*time.Millisecond, time.Minute, true, func(ctx context.Context) (bool, error) {
		_, err := s.Client.ListBuckets(ctx)
		return err == nil, nil
	}))
}
