package hub

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"path/filepath"
	"time"

	"go.etcd.io/etcd/api/v3/mvccpb"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apiserver/pkg/endpoints/handlers/responsewriters"
	"k8s.io/apiserver/pkg/endpoints/request"
	"k8s.io/client-go/kubernetes/scheme"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/hub/apiserver/filters"
	"tripod.dev/tripod/hub/fleetstate"
	"tripod.dev/tripod/hub/gateway"
	"tripod.dev/tripod/hub/terminal"
	"tripod.dev/tripod/internal/controller/kinds"
)

// terminalFolder, in the data folder, keeps the recordings.
const terminalFolder = "terminals"

const (
	// catchUpLimit is how long a terminal waits for a majority to confirm the policies.
	catchUpLimit = 500 * time.Millisecond
	// peerPatience is how long another member may take to begin sending a recording.
	peerPatience = 10 * time.Second
)

// TerminalConfig bounds the recordings of terminal sessions on this member.
type TerminalConfig struct {
	// MaxSizeMB is the room for all of them; default 1024. When it is full no recorded session begins.
	MaxSizeMB int `json:"maxSizeMB,omitempty"`
	// MaxAgeDays is for how long one is kept; default 30.
	MaxAgeDays int `json:"maxAgeDays,omitempty"`
}

func (c TerminalConfig) validate() error {
	if c.MaxSizeMB < 0 {
		return errors.New("terminal.maxSizeMB must not be negative. Omit it to use the default")
	}
	if c.MaxAgeDays < 0 || c.MaxAgeDays > 36500 {
		return errors.New("terminal.maxAgeDays must be between 1 and 36500. Omit it to use the default")
	}
	return nil
}

func (m *Member) openTerminals(context.Context) error {
	api, err := client.New(m.apiserver.Loopback(), client.Options{Scheme: kinds.Scheme(), Mapper: kinds.NewRESTMapper()})
	if err != nil {
		return fmt.Errorf("cannot create the client of terminal sessions: %w", err)
	}
	m.terminals, err = terminal.New(terminal.Config{
		Member: m.config.Name, Policies: m.terminalPolicies, API: api, Audit: m.audit, Impersonator: filters.Impersonator, Peer: m.askPeer,
		CatchUp: func(ctx context.Context) {
			ctx, cancel := context.WithTimeout(ctx, catchUpLimit)
			defer cancel()
			_ = m.store.Linearize(ctx) // without a majority the policies that this member has count
		},
		Folder: filepath.Join(m.config.DataDir, terminalFolder), Keys: m.fileKeys(),
		MaxBytes: int64(m.config.Terminal.MaxSizeMB) << 20, MaxAge: time.Duration(m.config.Terminal.MaxAgeDays) * 24 * time.Hour,
		Registerer: m.metrics, Logger: m.logger,
	})
	return err
}

// guardTerminals applies required approvals and TerminalPolicies to the gateway, which is opened before the rules and the terminals.
func (m *Member) guardTerminals(w http.ResponseWriter, r *http.Request, cluster string, info *request.RequestInfo, pass gateway.Pass) {
	if err := m.rules.CheckForwarded(r, cluster, info, func() bool { return m.terminals.Governs(r.Context(), cluster) }); err != nil {
		responsewriters.ErrorNegotiated(err, scheme.Codecs, corev1.SchemeGroupVersion, w, r)
		return
	}
	m.terminals.Guard(w, r, cluster, info, pass)
}

// terminalPolicies are read below the API server: no cache can be empty or late, and no majority is needed.
func (m *replica) terminalPolicies(ctx context.Context) (policies []v1alpha1.TerminalPolicy, err error) {
	err = m.store.Each(ctx, fleetstate.DefaultPrefix+"terminalpolicies/", func(kv mvccpb.KeyValue) error {
		text, err := decrypted{m.store, m.box}.Decrypt(ctx, kv)
		if err != nil {
			return err
		}
		policies = append(policies, v1alpha1.TerminalPolicy{})
		return json.Unmarshal(text, &policies[len(policies)-1])
	})
	if err != nil {
		return nil, fmt.Errorf("cannot read the terminal policies: %w", err)
	}
	return policies, nil
}

// askPeer sends a request to another member's API, on a connection of its own.
func (m *replica) askPeer(member string, r *http.Request) (*http.Response, error) {
	for _, info := range m.store.Membership().List() {
		if info.Name != member || info.Address == "" {
			continue
		}
		r.URL.Scheme, r.URL.Host = "https", net.JoinHostPort(info.Address, APIPort)
		transport := &http.Transport{
			DialContext: (&net.Dialer{Timeout: peerPatience / 2}).DialContext, TLSClientConfig: m.peerTLS(member), DisableKeepAlives: true,
			TLSHandshakeTimeout: peerPatience, ResponseHeaderTimeout: peerPatience,
		}
		transport.TLSClientConfig.NextProtos = nil
		return transport.RoundTrip(r)
	}
	return nil, errors.New("that member was removed from the hub")
}
