package identity

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"
)

// AllowFounding lets the bootstrap member make the hub's CA at its next start although it
// has not heard the others: a person says that none of them has a hub.
func AllowFounding(dataDir string) error {
	directory := filepath.Join(dataDir, "pki")
	if _, err := readBundle(directory); !errors.Is(err, errNoBundle) {
		return errors.Join(err, fmt.Errorf("directory %s already contains a hub's CA, so no new hub is needed. Start the hub member normally", directory))
	}
	if err := os.MkdirAll(directory, 0o700); err != nil {
		return fmt.Errorf("cannot record the permission to create a new hub: %w", err)
	}
	return writeFile(filepath.Join(directory, fileFounder), nil)
}

// waitingRoom is where a bootstrap member without data finds out whether there is a hub
// already. It may have lost its disk, and the members that it does not reach may be that
// hub. Who asks it for the hub's bundle has none.
type waitingRoom struct {
	self *Identity
	mu   sync.Mutex
	// silent are the peers that have not asked yet; all is closed when there are none.
	silent []string
	all    chan struct{}
}

// awaitPeers returns the bundle of a hub that exists, or nil when every other member has
// said that it knows none.
func awaitPeers(ctx context.Context, config Config) (*Bundle, error) {
	room := &waitingRoom{self: &Identity{config: config}, all: make(chan struct{})}
	for _, peer := range config.Peers {
		room.silent = append(room.silent, peer.Name)
	}
	stop, err := room.open(ctx)
	if err != nil {
		return nil, err
	}
	defer stop()
	for round := 0; ; round++ {
		if bundle, err := fetchOnce(ctx, config); err != nil || bundle != nil {
			return bundle, err
		}
		if round == 5 || round%60 == 59 {
			config.Logger.Warn("waiting to create the hub until the other hub members confirm that no hub exists yet. Start them, or, "+
				"if this is a new hub, run: tripod-hub found --config FILE",
				"member", config.Name, "silent", strings.Join(room.missing(), ", "))
		}
		wait := time.NewTimer(config.JoinRetry/2 + rand.N(config.JoinRetry))
		select {
		case <-room.all:
			wait.Stop()
			return nil, nil
		case <-ctx.Done():
			wait.Stop()
			return nil, fmt.Errorf("hub member %q did not create a hub, because the other members (%s) have not confirmed that no hub exists yet (%w). "+
				"Start those members",
				config.Name, strings.Join(room.missing(), " and "), ctx.Err())
		case <-wait.C:
		}
	}
}

func (w *waitingRoom) missing() []string {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.Clone(w.silent)
}

func (w *waitingRoom) heard(peer string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	before := len(w.silent)
	w.silent = slices.DeleteFunc(w.silent, func(name string) bool { return name == peer })
	if before > 0 && len(w.silent) == 0 {
		close(w.all)
	}
}

// open answers where this member will answer when it has a CA. The certificate is nobody's:
// both sides prove that they know the hub token.
func (w *waitingRoom) open(ctx context.Context) (stop func(), err error) {
	config := w.self.config
	nobody, err := newAuthority(config.Now())
	if err != nil {
		return nil, err
	}
	listener, err := tls.Listen("tcp", config.Listen, &tls.Config{
		Certificates: []tls.Certificate{{Certificate: [][]byte{nobody.cert.Raw}, PrivateKey: nobody.key}},
		MinVersion:   tls.VersionTLS13, NextProtos: []string{ProtocolJoin},
	})
	if err != nil {
		return nil, fmt.Errorf("cannot listen for the other members: %w", err)
	}
	ctx, cancel := context.WithCancel(ctx)
	var serving sync.WaitGroup
	serving.Go(func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			serving.Go(func() {
				defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
				if err := w.hear(conn.(*tls.Conn)); err != nil {
					config.Logger.Debug("ignoring a connection that did not say whether a hub already exists",
						"address", conn.RemoteAddr().String(), "error", err)
				}
				_ = conn.Close() // who asked for the bundle asks again
			})
		}
	})
	return func() {
		cancel()
		_ = listener.Close()
		serving.Wait()
	}, nil
}

// hear is the server's side of tripod-join/1 up to the joiner's proof.
func (w *waitingRoom) hear(conn *tls.Conn) error {
	if err := conn.SetDeadline(time.Now().Add(joinTimeout)); err != nil {
		return err
	}
	exchange, proof, err := w.self.challenge(conn)
	if err != nil {
		return err
	}
	if !exchange.verify(w.self.config.Token, sideJoiner, proof.Proof) {
		return writeMessage(conn, joinResult{Refusal: w.self.wrongToken(exchange.hello)})
	}
	if exchange.hello.Purpose == purposeFetch {
		w.heard(exchange.hello.Member)
	}
	return nil
}
