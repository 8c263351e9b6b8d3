package regionloss

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"tripod.dev/tripod/hub/api/statement"
	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/durable"
	hubv1 "tripod.dev/tripod/proto/hub/v1"
)

const (
	// declarationFile holds the statement from its first signature until its run exists.
	declarationFile = "region-loss.json"
	// validity is how long a statement waits for its second signature and the hub's recovery.
	validity = 30 * time.Minute
)

// declaration is the content of declarationFile.
type declaration struct {
	Loss       v1alpha1.RegionLoss   `json:"statement"`
	Signatures []statement.Signature `json:"signatures"`
	// Error is Service.failure. It is not stored, because the cause may be a full disk.
	Error string `json:"-"`
}

// readDeclaration returns nil if there is none.
func readDeclaration(dataDir string) (*declaration, error) {
	path := filepath.Join(dataDir, declarationFile)
	text, err := os.ReadFile(path)
	if errors.Is(err, os.ErrNotExist) {
		return nil, nil
	}
	d := &declaration{}
	if err == nil {
		err = json.Unmarshal(text, d)
	}
	if err != nil {
		return nil, fmt.Errorf("cannot read %s: %w", path, err)
	}
	return d, nil
}

func (d *declaration) write(dataDir string) error {
	text, err := json.Marshal(d)
	if err == nil {
		err = durable.WriteFile(filepath.Join(dataDir, declarationFile), text, 0o600)
	}
	if err != nil {
		return fmt.Errorf("cannot store the statement in %s: %w", dataDir, err)
	}
	return nil
}

func (d *declaration) expired() bool { return time.Now().After(d.Loss.ExpiresAt.Time) }

// due is true for a statement that has enough signatures, and whose last attempt did not fail.
func (d *declaration) due() bool {
	return d != nil && len(d.Signatures) >= statement.Required && d.Error == ""
}

func (d *declaration) show() *hubv1.RegionDeclaration {
	shown := &hubv1.RegionDeclaration{Id: statement.RegionID(&d.Loss), Statement: statement.EncodeRegion(&d.Loss),
		ExpireTime: timestamppb.New(d.Loss.ExpiresAt.Time), Error: d.Error}
	for _, signature := range d.Signatures {
		shown.Signers = append(shown.Signers, signature.Operator)
	}
	return shown
}

// pendingLocked returns the declaration that can still take effect, or nil. An unreadable file counts as none, so that
// operators can declare the loss again.
func (s *Service) pendingLocked() *declaration {
	d, err := readDeclaration(s.config.DataDir)
	switch {
	case err != nil:
		s.config.Log.Error("the statement of a region's loss is unreadable, and must be declared again", "error", err)
	case d == nil:
	case s.recoveredBy(d), !d.expired() && d.Loss.Incarnation == int64(s.config.Store.Incarnation()):
		if s.failure != nil && !s.recoveredBy(d) {
			d.Error = s.failure.Error()
		}
		return d
	}
	return nil
}

// recoveredBy is true if a statement began the present incarnation.
func (s *Service) recoveredBy(d *declaration) bool {
	return bytes.Equal(s.config.Store.Incarnations().Begun().GetStatement(), statement.EncodeRegion(&d.Loss))
}
