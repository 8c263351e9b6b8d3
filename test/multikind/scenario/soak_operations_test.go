package scenario

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"time"

	"google.golang.org/protobuf/encoding/protojson"

	"tripod.dev/tripod/deploy/cells"
	"tripod.dev/tripod/hub/api/v1alpha1"
	hubv1 "tripod.dev/tripod/proto/hub/v1"
)

// soakOperation is routine work of an operator, who repeats a command that a fault has interrupted.
type soakOperation struct {
	what string
	// prepare returns the attempt that a round repeats until it succeeds.
	prepare func(round int) look
}

func (s *soak) operations() []soakOperation {
	return []soakOperation{
		{"the rotation of the CA advances", func(int) look { return s.advanceRotation }},
		{"slots move", s.moveSlots},
		{"the cells get a release", s.release},
		{"the hub and the cells are backed up", s.backUp},
		{"the cells return home", func(int) look { return s.returnHome }},
		{"the encryption key is replaced", func(int) look { return s.succeeds("hub", "encryption", "rotate") }},
	}
}

func (s *soak) succeeds(arguments ...string) look {
	return func(ctx context.Context) (string, error) {
		ctx, cancel := context.WithTimeout(ctx, commandTimeout)
		defer cancel()
		if out, err := s.prepare(ctx, "tripodctl", arguments...).CombinedOutput(); err != nil {
			s.tell(fmt.Sprintf("tripodctl %v: %v: %s", arguments, err, out[max(0, len(out)-400):]))
			return "", err
		}
		return "", nil
	}
}

// moveSlots passes the first slots to the other cell. They include an account that is checked for stale reads.
func (s *soak) moveSlots(int) look {
	next := map[string]string{"ledger-a": "ledger-c", "ledger-c": "ledger-a"}
	return s.succeeds("cells", "move", keySpaceName, "--slots", "0-49", "--to", next[s.bank.Owner(0)])
}

// release changes the pods of the cells' API in the template, and ends when every cluster runs them.
func (s *soak) release(round int) look {
	version := strconv.Itoa(round)
	patch := fmt.Sprintf(`[{"op": "add", "path": "/spec/template/objects/%d/spec/template/metadata/annotations", "value": {"version": %q}}]`,
		templateIndex(s.bank, "Deployment"), version)
	return func(ctx context.Context) (string, error) {
		if _, err := s.Kubectl(ctx, nil, "--context", "hub", "--request-timeout", "5s", "-n", cells.Namespace,
			"patch", "keyspace", cells.KeySpace, "--type", "json", "-p", patch); err != nil {
			return "", err
		}
		for _, center := range s.centerNames() {
			versions, err := s.Kubectl(ctx, nil, "--context", "direct-"+center, "--request-timeout", "5s", "-n", cells.Namespace,
				"get", "pods", "-l", "app=ledger-api", "-o", "jsonpath={.items[*].metadata.annotations.version}")
			if versions != version+" "+version {
				return fmt.Sprintf("the pods in %s have the versions %q", center, versions), err
			}
		}
		for _, c := range s.bank.keySpace.Spec.Cells {
			var p v1alpha1.Placement
			if err := s.bank.get(ctx, c.Name, &p); err != nil || p.Status.Release.StableRevision != p.Status.Release.LatestRevision {
				return fmt.Sprintf("the release of %s is %+v", c.Name, p.Status.Release), err
			}
		}
		return "", nil
	}
}

// backUp takes a backup of the hub, and ends when both stores can restore the cells to the start of the round.
func (s *soak) backUp(int) look {
	began, file := time.Now(), filepath.Join(s.t.TempDir(), "hub.db")
	return func(ctx context.Context) (string, error) {
		if _, err := os.Stat(file); err != nil {
			if _, err := s.succeeds("hub", "backup", file)(ctx); err != nil {
				return "", err
			}
		}
		return s.bank.checkArchives(ctx, began)
	}
}

// returnHome switches each displaced cell back, unless its home is on hold.
func (s *soak) returnHome(ctx context.Context) (string, error) {
	for _, c := range s.bank.keySpace.Status.Instances {
		var d v1alpha1.Dataset
		if err := s.bank.get(ctx, c.Name+"-db", &d); err != nil {
			return "", err
		}
		for _, m := range d.Status.Members {
			if m.Cluster == c.Home && m.Cluster != d.Status.Primary && !isHeld(m) {
				_, err := s.succeeds("switchover", cells.Namespace+"/"+c.Name, "--to", c.Home)(ctx)
				return c.Name + " was not at home", err
			}
		}
	}
	return "", nil
}

// rotation returns the state of the rotation of the hub's CA.
func (s *soak) rotation(ctx context.Context) (*hubv1.RotateAuthorityResponse, error) {
	text, err := s.Tripodctl(ctx, "hub", "certificates", "rotate-ca", "-o", "json")
	if err != nil {
		return nil, err
	}
	state := &hubv1.RotateAuthorityResponse{}
	return state, protojson.Unmarshal([]byte(text), state)
}

func (s *soak) advanceRotation(ctx context.Context) (string, error) {
	state, err := s.rotation(ctx)
	if err != nil {
		return "", err
	}
	return "", s.takeRotationStep(ctx, state)
}

// takeRotationStep takes the next step of docs/hub-runbook.md#rotate-the-ca. It does nothing while old certificates are in use.
func (s *soak) takeRotationStep(ctx context.Context, state *hubv1.RotateAuthorityResponse) (err error) {
	s.tell(fmt.Sprintf("the rotation of the CA is in the stage %s, and waits for %q", state.GetStage(), state.GetWaits()))
	switch stage := state.GetStage(); {
	case stage == "settled", stage == "trust":
		_, err = s.Tripodctl(ctx, "hub", "certificates", "rotate-ca", "--begin")
	case stage == "serve", len(state.GetWaits()) == 0:
		_, err = s.Tripodctl(ctx, "hub", "certificates", "rotate-ca", "--finish")
	}
	return err
}

// finishRotation completes the rotation that is in progress, and returns the fingerprint of the CA.
func (s *soak) finishRotation() (fingerprint string) {
	noError(s.t, s.awaitEvery(s.t.Context(), 20*time.Second, soakTimeout, "no rotation of the CA is in progress", func(ctx context.Context) (string, error) {
		state, err := s.rotation(ctx)
		if fingerprint = state.GetPresent(); err != nil || state.GetStage() == "settled" {
			return "", err
		}
		return fmt.Sprint(state), s.takeRotationStep(ctx, state)
	}))
	return fingerprint
}
