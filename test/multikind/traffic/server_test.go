package traffic_test

import (
	"net"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"strconv"
	"syscall"
	"testing"
	"time"

	"github.com/miekg/dns"

	"tripod.dev/tripod/test/freeport"
	"tripod.dev/tripod/test/multikind/center/pki"
)

const programs = "/usr/lib/postgresql/15/bin/"

// startDatabase runs a PostgreSQL of this test's own, whose superuser is `ledger`, and
// returns its port.
func startDatabase(t *testing.T) string {
	t.Helper()
	owner, err := user.Lookup("postgres")
	if err != nil {
		t.Fatalf("%v: `make test` provides PostgreSQL", err)
	}
	uid, _ := strconv.Atoi(owner.Uid)
	gid, _ := strconv.Atoi(owner.Gid)
	folder, err := os.MkdirTemp("", "tripod-traffic-")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(folder) })
	if _, err := pki.OpenAuthority(folder, "server"); err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{".", "server.crt", "server.key"} {
		if err := os.Chown(filepath.Join(folder, name), uid, gid); err != nil {
			t.Fatal(err)
		}
	}
	_, port, err := net.SplitHostPort(freeport.Addresses(t, 1)[0])
	if err != nil {
		t.Fatal(err)
	}
	command := func(name string, arguments ...string) *exec.Cmd {
		c := exec.Command(programs+name, arguments...)
		c.Dir = folder
		c.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: uint32(uid), Gid: uint32(gid)}, Pdeathsig: syscall.SIGQUIT}
		return c
	}
	data := filepath.Join(folder, "data")
	if out, err := command("initdb", "--pgdata", data, "--username", "ledger", "--auth", "trust", "--no-sync").CombinedOutput(); err != nil {
		t.Fatalf("initdb: %v: %s", err, out)
	}
	server := command("postgres", "-D", data, "-p", port, "-k", folder, "-c", "ssl=on",
		"-c", "ssl_cert_file="+filepath.Join(folder, "server.crt"), "-c", "ssl_key_file="+filepath.Join(folder, "server.key"))
	if err := server.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = server.Process.Signal(syscall.SIGQUIT)
		_ = server.Wait()
	})
	return port
}

// serveName answers every question with this machine's own address.
func serveName(t *testing.T) string {
	t.Helper()
	socket, err := net.ListenPacket("udp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	server := &dns.Server{PacketConn: socket, Handler: dns.HandlerFunc(func(w dns.ResponseWriter, question *dns.Msg) {
		answer := new(dns.Msg)
		answer.SetReply(question)
		header := dns.RR_Header{Name: question.Question[0].Name, Rrtype: dns.TypeA, Class: dns.ClassINET, Ttl: 1}
		answer.Answer = []dns.RR{&dns.A{Hdr: header, A: net.IPv4(127, 0, 0, 1)}}
		_ = w.WriteMsg(answer)
	})}
	ended := make(chan error, 1)
	go func() { ended <- server.ActivateAndServe() }()
	t.Cleanup(func() {
		_ = server.Shutdown()
		<-ended
	})
	return socket.LocalAddr().String()
}

// await looks every few milliseconds until it is so.
func await(t *testing.T, what string, so func() bool) {
	t.Helper()
	limit := time.NewTimer(patience)
	defer limit.Stop()
	look := time.NewTicker(20 * time.Millisecond)
	defer look.Stop()
	for !so() {
		select {
		case <-limit.C:
			t.Fatalf("%s: not so after %s", what, patience)
		case <-look.C:
		}
	}
}
