// Package walserver sends the WAL of a stopped PostgreSQL standby to other standbys. It implements what a WAL
// receiver needs of the streaming replication protocol to stream one timeline without a replication slot.
package walserver

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"sync"
	"time"

	"github.com/jackc/pgx/v5/pgproto3"

	"tripod.dev/tripod/internal/retry"
)

const (
	// setupTimeout bounds everything before the streaming starts.
	setupTimeout = 10 * time.Second
	acceptRetry  = 100 * time.Millisecond
	// maxMessageBytes bounds what an unauthenticated client can make the server allocate.
	maxMessageBytes = 10_000
)

// SQLSTATE codes.
const (
	cannotConnectNow = "57P03"
	invalidPassword  = "28P01"
	notSupported     = "0A000"
	undefinedFile    = "58P01"
)

// Server serves WAL to physical replication connections of one user, over TLS.
type Server struct {
	WAL         WAL
	Certificate tls.Certificate
	User        string
	// Authenticate checks the user's password. It may be called concurrently.
	Authenticate func(password string) bool
}

// Run serves until ctx ends. It returns when the listener and all connections are closed.
func (s Server) Run(ctx context.Context, listener net.Listener) {
	var sessions sync.WaitGroup
	defer sessions.Wait()
	sessions.Go(func() {
		<-ctx.Done()
		listener.Close()
	})
	for ctx.Err() == nil {
		conn, err := listener.Accept()
		if err != nil {
			_ = retry.Sleep(ctx, acceptRetry)
			continue
		}
		sessions.Go(func() {
			defer conn.Close()
			defer context.AfterFunc(ctx, func() { conn.Close() })()
			_ = s.serve(conn) // the client logs the error, and reconnects
		})
	}
}

// session is one client connection.
type session struct {
	conn    net.Conn
	backend *pgproto3.Backend
}

func newSession(conn net.Conn) session {
	backend := pgproto3.NewBackend(conn, conn)
	backend.SetMaxBodyLen(maxMessageBytes)
	return session{conn, backend}
}

func (c session) send(messages ...pgproto3.BackendMessage) error {
	for _, m := range messages {
		c.backend.Send(m)
	}
	return c.backend.Flush()
}

// refuse sends a fatal error to the client, and returns it.
func (c session) refuse(code, format string, args ...any) error {
	message := fmt.Sprintf(format, args...)
	return errors.Join(errors.New(message), c.send(&pgproto3.ErrorResponse{Severity: "FATAL", Code: code, Message: message}))
}

func (s Server) serve(conn net.Conn) error {
	if err := conn.SetDeadline(time.Now().Add(setupTimeout)); err != nil {
		return err
	}
	c, err := s.negotiateTLS(newSession(conn))
	if err != nil {
		return err
	}
	if err := s.authenticate(c); err != nil {
		return err
	}
	return s.WAL.answer(c)
}

func (s Server) negotiateTLS(c session) (session, error) {
	request, err := c.backend.ReceiveStartupMessage()
	if _, gss := request.(*pgproto3.GSSEncRequest); gss {
		if _, err = c.conn.Write([]byte{'N'}); err == nil {
			request, err = c.backend.ReceiveStartupMessage()
		}
	}
	if err != nil {
		return c, err
	}
	if _, ok := request.(*pgproto3.SSLRequest); !ok {
		return c, c.refuse(cannotConnectNow, stopped)
	}
	_, err = c.conn.Write([]byte{'S'})
	return newSession(tls.Server(c.conn, &tls.Config{Certificates: []tls.Certificate{s.Certificate}, MinVersion: tls.VersionTLS12})), err
}

const stopped = "this standby is stopped for a failover, and tripod-guard accepts only the replication connections of other standbys"

func (s Server) authenticate(c session) error {
	message, err := c.backend.ReceiveStartupMessage()
	if err != nil {
		return err
	}
	startup, ok := message.(*pgproto3.StartupMessage)
	if !ok || startup.Parameters["user"] != s.User || startup.Parameters["replication"] != "true" {
		return c.refuse(cannotConnectNow, stopped)
	}
	if err := errors.Join(c.backend.SetAuthType(pgproto3.AuthTypeCleartextPassword), c.send(&pgproto3.AuthenticationCleartextPassword{})); err != nil {
		return err
	}
	if message, err = c.backend.Receive(); err != nil {
		return err
	}
	if password, ok := message.(*pgproto3.PasswordMessage); !ok || !s.Authenticate(password.Password) {
		return c.refuse(invalidPassword, "password authentication failed for user %q", s.User)
	}
	return c.send(&pgproto3.AuthenticationOk{}, &pgproto3.ReadyForQuery{TxStatus: 'I'})
}
