package staging

import (
	"bufio"
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"time"

	"tripod.dev/tripod/failover/guard/internal/tardir"
	"tripod.dev/tripod/internal/dbtls"
)

// A restore's pod has no certificate that a guard trusts, but both have the Dataset's replication password.
//
//  1. The guard connects with TLS 1.3. It proves that it knows the password, and then the restore does. Each proof is bound to the
//     TLS session, so a proxy cannot relay it.
//  2. The restore sends an Offer, and the guard accepts it if its volume has the space.
//  3. The restore stops its database, and sends an outcome, the tar archive, and a second outcome, which shows that nothing was cut off.

const (
	handshakeTimeout = 10 * time.Second
	// idleTimeout includes the shutdown of the restored database.
	idleTimeout = 5 * time.Minute
	// maxMessageBytes is the size of the read buffer, which limits a line of JSON.
	maxMessageBytes = 256 << 10
)

// Identity is what both ends of a transfer must agree on.
type Identity struct {
	// Secrets is the directory of the Dataset's credentials.
	Secrets string
	// Dataset is the Dataset's name, and Restore the restore's UID.
	Dataset, Restore string
}

// Offer describes a restored database.
type Offer struct {
	Bytes      int64     `json:"bytes"`
	LastCommit time.Time `json:"lastCommit,omitzero"`
}

// outcome is a step's result.
type outcome struct {
	Error string `json:"error,omitempty"`
}

// Channel is an authenticated connection between a guard and a restore's pod.
type Channel struct {
	conn   net.Conn
	reader *bufio.Reader
}

// idleConn fails when its peer has made no progress for idleTimeout.
type idleConn struct{ net.Conn }

func (c idleConn) Read(p []byte) (int, error) {
	_ = c.SetDeadline(time.Now().Add(idleTimeout)) // It fails only on a closed connection.
	return c.Conn.Read(p)
}

func (c idleConn) Write(p []byte) (int, error) {
	_ = c.SetDeadline(time.Now().Add(idleTimeout))
	return c.Conn.Write(p)
}

func newChannel(conn *tls.Conn) *Channel {
	return &Channel{conn: idleConn{conn}, reader: bufio.NewReaderSize(idleConn{conn}, maxMessageBytes)}
}

// Close may be called at any moment.
func (c *Channel) Close() { _ = c.conn.Close() }

func (c *Channel) write(message any) error { return json.NewEncoder(c.conn).Encode(message) }

func (c *Channel) read(message any) error {
	line, err := c.reader.ReadSlice('\n')
	if err != nil {
		return fmt.Errorf("the transfer was interrupted: %w", err)
	}
	return json.Unmarshal(line, message)
}

// report sends a step's result, and returns its error.
func (c *Channel) report(err error) error {
	if err != nil {
		return errors.Join(err, c.write(outcome{fmt.Sprintf("%.500s", err)}))
	}
	return c.write(outcome{})
}

func (c *Channel) awaitOutcome() error {
	var o outcome
	if err := c.read(&o); err != nil || o.Error == "" {
		return err
	}
	return errors.New(o.Error)
}

// proofs completes the TLS handshake, and returns what each end must send.
func (id Identity) proofs(conn *tls.Conn) (guard, restore []byte, _ error) {
	password, readErr := os.ReadFile(filepath.Join(id.Secrets, "replication-password"))
	if err := errors.Join(readErr, conn.SetDeadline(time.Now().Add(handshakeTimeout))); err != nil {
		return nil, nil, err
	}
	if err := conn.Handshake(); err != nil {
		return nil, nil, err
	}
	state := conn.ConnectionState()
	session, err := state.ExportKeyingMaterial("EXPORTER-tripod-restore", nil, sha256.Size)
	prove := func(role string) []byte {
		mac := hmac.New(sha256.New, []byte(strings.TrimRight(string(password), "\r\n")))
		fmt.Fprintf(mac, "%q", []string{role, id.Dataset, id.Restore, string(session)})
		return mac.Sum(nil)
	}
	return prove("guard"), prove("restore"), err
}

var errNotAuthenticated = errors.New("the peer has not proven that it belongs to this restore")

func expectProof(conn io.Reader, want []byte) error {
	got := make([]byte, len(want))
	if _, err := io.ReadFull(conn, got); err != nil || !hmac.Equal(got, want) {
		return errNotAuthenticated
	}
	return nil
}

// dial connects a guard to a restore's pod.
func dial(ctx context.Context, address string, id Identity) (*Channel, error) {
	raw, err := (&net.Dialer{Timeout: handshakeTimeout}).DialContext(ctx, "tcp", address)
	if err != nil {
		return nil, fmt.Errorf("cannot connect to %s. Check that `tripodctl restore list` shows the restore as Ready, "+
			"and that NetworkPolicies allow this connection", address)
	}
	conn := tls.Client(raw, &tls.Config{MinVersion: tls.VersionTLS13, InsecureSkipVerify: true}) //nolint:gosec // The proofs authenticate the session.
	own, theirs, err := id.proofs(conn)
	if err == nil {
		_, err = conn.Write(own)
	}
	if err == nil {
		err = expectProof(conn, theirs)
	}
	if err != nil {
		_ = raw.Close()
		return nil, fmt.Errorf("%s does not offer this restore. It was deleted, or the Dataset's replication password or guard image has changed since it began. "+
			"Start another restore", address)
	}
	return newChannel(conn), nil
}

// Acceptor authenticates the connections of a restore's pod.
type Acceptor struct {
	id     Identity
	config *tls.Config
}

// NewAcceptor generates a certificate that only encrypts.
func NewAcceptor(id Identity) (*Acceptor, error) {
	certificate, key, err := dbtls.SelfSigned("restore", time.Now())
	if err != nil {
		return nil, err
	}
	pair, err := tls.X509KeyPair(certificate, key)
	return &Acceptor{id: id, config: &tls.Config{MinVersion: tls.VersionTLS13, Certificates: []tls.Certificate{pair}}}, err
}

// Accept closes the connection unless a guard of the Dataset has made it.
func (a *Acceptor) Accept(raw net.Conn) (*Channel, error) {
	conn := tls.Server(raw, a.config)
	theirs, own, err := a.id.proofs(conn)
	if err == nil {
		err = expectProof(conn, theirs)
	}
	if err == nil {
		_, err = conn.Write(own)
	}
	if err != nil {
		_ = raw.Close()
		return nil, err
	}
	return newChannel(conn), nil
}

// Propose returns nil if the guard accepts the offer.
func (c *Channel) Propose(offer Offer) error {
	if err := c.write(offer); err != nil {
		return err
	}
	return c.awaitOutcome()
}

// Send transfers the data directory of a volume, or the error that has kept it from being prepared.
func (c *Channel) Send(volume string, prepareErr error) error {
	if err := c.report(prepareErr); err != nil {
		return err
	}
	output := bufio.NewWriterSize(c.conn, maxMessageBytes)
	if err := errors.Join(tardir.Pack(volume, dataDirectory, output), output.Flush()); err != nil {
		return err
	}
	return c.report(nil)
}
