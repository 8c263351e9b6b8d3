package carotation

import (
	"context"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"net"
	"net/http"
	"time"

	"tripod.dev/tripod/hub/identity"
	"tripod.dev/tripod/internal/retry"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
	raftlogv1 "tripod.dev/tripod/proto/raftlog/v1"
)

// followInterval is how often a member looks whether the hub's CAs have changed.
const followInterval = 500 * time.Millisecond

// Follow takes on what the hub has committed about its CAs.
func (r *Rotation) Follow(ctx context.Context) error {
	said := ""
	for {
		err := r.followOnce(ctx)
		switch {
		case ctx.Err() != nil:
			return ctx.Err()
		case err == nil:
			said = ""
		case err.Error() != said:
			said = err.Error()
			r.Log.Warn("this hub member cannot load the hub's current CA certificates yet", "member", r.Member, "error", err)
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-retry.NextTick(followInterval):
		}
	}
}

func (r *Rotation) followOnce(ctx context.Context) error {
	record, err := r.Store.Authorities().Applied()
	if err != nil {
		return err
	}
	own := r.Identity.CASet()
	switch {
	case record.GetGeneration() < own.Generation:
		// Restored from a backup that is older than the folder pki: what the members
		// issue and trust cannot go back.
		if r.Store.Incarnation() == 0 || r.Store.Leadership().Leader != r.Member {
			return nil
		}
		return r.Store.Authorities().Commit(ctx, record, recordOf(own))
	case record.GetGeneration() == own.Generation && r.Identity.Complete():
		return nil
	}
	caSet, err := caSetOf(record)
	if err != nil {
		return err
	}
	return r.Identity.Follow(ctx, caSet, r.identityPeers())
}

// identityPeers are the other members, as the hub knows them now.
func (r *Rotation) identityPeers() []identity.PeerAddress {
	var peers []identity.PeerAddress
	for _, info := range r.Store.Membership().List() {
		if info.Name != r.Member && info.Address != "" {
			peers = append(peers, identity.PeerAddress{Name: info.Name, Address: net.JoinHostPort(info.Address, r.RPCPort)})
		}
	}
	return peers
}

// caSetOf reads the committed record.
func caSetOf(record *raftlogv1.AuthoritiesRecord) (identity.CASet, error) {
	caSet := identity.CASet{Generation: record.GetGeneration(), Stage: identity.Stage(record.GetStage())}
	var err error
	if caSet.Present, err = identity.ParseCA(record.GetPresent()); err != nil {
		return caSet, fmt.Errorf("cannot read the current CA from the hub's CA record: %w", err)
	}
	if len(record.GetNext()) > 0 {
		if caSet.Next, err = identity.ParseCA(record.GetNext()); err != nil {
			return caSet, fmt.Errorf("cannot read the next CA from the hub's CA record: %w", err)
		}
	}
	return caSet, caSet.Validate()
}

func recordOf(caSet identity.CASet) *raftlogv1.AuthoritiesRecord {
	record := &raftlogv1.AuthoritiesRecord{
		Generation: caSet.Generation, Stage: raftlogv1.AuthorityStage(caSet.Stage), Present: encodeCA(caSet.Present),
	}
	if caSet.Next != nil {
		record.Next = encodeCA(caSet.Next)
	}
	return record
}

func encodeCA(ca *x509.Certificate) []byte {
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: ca.Raw})
}

// ForAgents is what agents are told.
func (r *Rotation) ForAgents() *agentv1.HubAuthorities {
	return &agentv1.HubAuthorities{
		Generation: r.Identity.CASet().Generation, Certificates: r.Identity.RootsPEM(), Issuer: identity.Fingerprint(r.Identity.Issuer()),
	}
}

// NoteOldCertificates lets a rotation of the CA know who still comes with a
// certificate of the one that is to go.
func (r *Rotation) NoteOldCertificates(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		if r.Identity.CASet().Stage >= identity.StageIssue && req.TLS != nil && len(req.TLS.PeerCertificates) > 0 {
			r.Identity.ShownByPerson(req.TLS.PeerCertificates[0])
		}
		next.ServeHTTP(w, req)
	})
}
