// Package carotation replaces the hub's certificate authority while members and agents run.
package carotation

import (
	"context"
	"crypto/tls"
	"errors"
	"log/slog"
	"slices"
	"sync"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/hub/fleetstate"
	"tripod.dev/tripod/hub/identity"
	"tripod.dev/tripod/hub/rpc"
	hubstore "tripod.dev/tripod/hub/store"
	hubv1 "tripod.dev/tripod/proto/hub/v1"
)

const (
	// memberTimeout bounds how long a stage may take to come into force on the
	// members that run.
	memberTimeout = 20 * time.Second
	// askInterval is how often they are asked meanwhile.
	askInterval = 300 * time.Millisecond
)

// Rotation replaces the hub's CA, and makes its member follow the committed CAs. Each stage is
// committed, so a new leader continues where its predecessor stopped. See hub/identity/DESIGN.md.
type Rotation struct {
	// Member is this member's name, APIAddress its API server's, and RPCPort every member's gRPC port.
	Member, APIAddress, RPCPort string
	Store                       *hubstore.Store
	Identity                    *identity.Identity
	Fleet                       *fleetstate.Committed
	Agents                      *AgentProgress
	Log                         *slog.Logger

	acting sync.Mutex
}

// Certificates implements rpc.Authority.
func (r *Rotation) Certificates() []byte { return r.Identity.RootsPEM() }

// Standing implements rpc.Authority.
func (r *Rotation) Standing(ctx context.Context) *hubv1.AuthorityStandingResponse {
	caSet := r.Identity.CASet()
	answer := &hubv1.AuthorityStandingResponse{
		Generation: caSet.Generation, HasNext: caSet.Next != nil && r.Identity.Holds(caSet.Next), Agents: r.Agents.list(),
		Shows: []string{r.Identity.IssuerOf(r.Identity.Certificate().Leaf)},
	}
	if api := r.shownBy(ctx, r.APIAddress); !slices.Contains(answer.GetShows(), api) {
		answer.Shows = append(answer.Shows, api)
	}
	for _, old := range r.Identity.Old() {
		answer.Old = append(answer.Old, &hubv1.OldCertificate{Name: old.Name, Serial: old.Serial, Shown: old.Shown.Unix()})
	}
	return answer
}

// shownBy is the CA of the certificate that one of this member's own ports shows,
// which upstream's server reads from a file; or why that is not known.
func (r *Rotation) shownBy(ctx context.Context, address string) string {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	// Only looked at: nothing is said on the connection.
	conn, err := (&tls.Dialer{Config: &tls.Config{MinVersion: tls.VersionTLS12, InsecureSkipVerify: true}}).DialContext(ctx, "tcp", address)
	if err != nil {
		return err.Error()
	}
	defer func() { _ = conn.Close() }()
	return r.Identity.IssuerOf(conn.(*tls.Conn).ConnectionState().PeerCertificates[0])
}

// Rotate implements rpc.Authority.
func (r *Rotation) Rotate(ctx context.Context, request *hubv1.RotateAuthorityRequest, ask rpc.AskStanding) (*hubv1.RotateAuthorityResponse, error) {
	if !r.acting.TryLock() {
		return nil, status.Error(codes.FailedPrecondition, "another CA rotation command is in progress. Wait for it to finish")
	}
	defer r.acting.Unlock()
	act := request.GetBegin() || request.GetFinish()
	begun := false
	for {
		if err := r.Store.Linearize(ctx); err != nil {
			return nil, status.Error(codes.Unavailable, err.Error())
		}
		caSet, err := r.caSet()
		if err != nil {
			return nil, status.Error(codes.Internal, err.Error())
		}
		var waits []string
		var lost bool
		var next identity.CASet
		fresh := caSet.Stage == identity.StageSettled && request.GetBegin() && !begun
		if !fresh {
			waits, lost = r.await(ctx, caSet, act, request, ask)
		}
		switch {
		case fresh:
			next, err = r.begin(caSet)
		case caSet.Stage == identity.StageTrust && request.GetBegin() && !begun && lost:
			next, err = r.begin(caSet)
		case caSet.Stage == identity.StageSettled, len(waits) > 0, !act,
			caSet.Stage == identity.StageIssue && !request.GetFinish():
			return r.answer(caSet, waits), nil
		default:
			next = caSet.Advance()
		}
		if err != nil {
			return nil, status.Error(codes.Internal, err.Error())
		}
		if err := r.commit(ctx, caSet, next); err != nil {
			return nil, status.Errorf(codes.Unavailable, "%v. It is safe to run the command again", err)
		}
		begun = true
	}
}

// begin makes the CA that is to follow.
func (r *Rotation) begin(caSet identity.CASet) (identity.CASet, error) {
	ca, err := r.Identity.Candidate()
	if err != nil {
		return caSet, err
	}
	return caSet.Begin(ca)
}

// caSet is the committed one; in a hub that never changed its CA, the member's own.
func (r *Rotation) caSet() (identity.CASet, error) {
	record, err := r.Store.Authorities().Applied()
	if err != nil {
		return identity.CASet{}, err
	}
	if record == nil {
		if own := r.Identity.CASet(); own.Generation == 0 {
			return own, nil
		}
		return identity.CASet{}, errors.New("the hub is still starting, and has not stored its CA state yet. Try again shortly")
	}
	return caSetOf(record)
}

func (r *Rotation) commit(ctx context.Context, read, next identity.CASet) error {
	before := recordOf(read)
	if read.Generation == 0 {
		before = nil
	}
	if err := r.Store.Authorities().Commit(ctx, before, recordOf(next)); err != nil {
		return err
	}
	r.Log.Info("the rotation of the hub's CA reached a new stage", "stage", next.Stage.String(), "generation", next.Generation)
	return nil
}

func (r *Rotation) answer(caSet identity.CASet, waits []string) *hubv1.RotateAuthorityResponse {
	answer := &hubv1.RotateAuthorityResponse{Stage: caSet.Stage.String(), Present: identity.Fingerprint(caSet.Present), Waits: waits}
	if caSet.Next != nil {
		answer.Next = identity.Fingerprint(caSet.Next)
	}
	return answer
}

// await asks until nothing is waited for, or the members that run have had time; lost
// says that all members have answered and nobody has the key of the next CA.
func (r *Rotation) await(ctx context.Context, caSet identity.CASet, act bool, request *hubv1.RotateAuthorityRequest,
	ask rpc.AskStanding) (waits []string, lost bool) {
	limit := time.NewTimer(memberTimeout)
	defer limit.Stop()
	for {
		standings, silent := r.ask(ctx, ask)
		gate := gate{caSet: caSet, standings: standings, silent: silent, without: request.GetWithout()}
		gate.clusters, gate.clustersErr = r.clusters(ctx)
		members := gate.members()
		waits, lost = slices.Concat(members, gate.others()), gate.lost()
		if len(members) == 0 || !act {
			return waits, lost
		}
		pause := time.NewTimer(askInterval)
		select {
		case <-pause.C:
		case <-limit.C:
			pause.Stop()
			return waits, lost
		case <-ctx.Done():
			pause.Stop()
			return append(waits, ctx.Err().Error()), false
		}
	}
}

// ask asks all members at once how far they have come.
func (r *Rotation) ask(ctx context.Context, ask rpc.AskStanding) (standings map[string]*hubv1.AuthorityStandingResponse, silent map[string]string) {
	standings, silent = map[string]*hubv1.AuthorityStandingResponse{}, map[string]string{}
	membership := r.Store.Membership()
	var mu sync.Mutex
	var asking sync.WaitGroup
	for _, info := range membership.List() {
		asking.Go(func() {
			var standing *hubv1.AuthorityStandingResponse
			var err error
			if info.Name == membership.Self() {
				standing = r.Standing(ctx)
			} else {
				standing, err = ask(ctx, info.Name)
			}
			mu.Lock()
			defer mu.Unlock()
			switch {
			case status.Code(err) == codes.Unimplemented:
				silent[info.Name] = "runs a version that does not support CA rotation; upgrade it"
			case err != nil:
				silent[info.Name] = "does not answer. Bring the member back, or remove it with `tripodctl hub remove`"
			default:
				standings[info.Name] = standing
			}
		})
	}
	asking.Wait()
	return standings, silent
}

// clusters are those that have joined and are accepted.
func (r *Rotation) clusters(ctx context.Context) (names []string, err error) {
	clusters, _, err := r.Fleet.Clusters(ctx)
	if err != nil {
		return nil, err
	}
	for _, c := range clusters {
		if c.HasJoined() && c.Spec.Admission == v1alpha1.AdmissionAccepted {
			names = append(names, c.Name)
		}
	}
	slices.Sort(names)
	return names, nil
}
