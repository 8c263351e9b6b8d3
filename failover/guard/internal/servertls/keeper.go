// Package servertls keeps a database's server certificate, and the CAs with which it verifies other replicas, on the volume.
package servertls

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"tripod.dev/tripod/internal/dbtls"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

// Config configures a Keeper.
type Config struct {
	// MaterialFile holds a dbtls.Material, and CustomDirectory the user's tls.crt and tls.key. Both may be missing.
	MaterialFile, CustomDirectory string
	// Drill is true if the material is the source's own, and the connection goes to the address of the source's pod.
	Drill bool
	// ServedFile gets the certificate and its key, and CAFile the trusted CAs.
	ServedFile, CAFile string
	// SelfSigned returns the content of ServedFile for a replica that has no other certificate.
	SelfSigned func() ([]byte, error)
	// WriteFile atomically and durably writes a file that only the database's user can read.
	WriteFile func(path string, content []byte) error
}

// Keeper is safe for concurrent use.
type Keeper struct {
	cfg Config
	// material is the last valid content of the MaterialFile.
	material atomic.Pointer[dbtls.Material]
	report   atomic.Pointer[agentv1.ServerCertificate]
	refusal  atomic.Pointer[error]

	// writing orders the writers of both files, and guards the fields below.
	writing sync.Mutex
	// unloaded is true from a change of ServedFile until the database has reloaded it.
	unloaded bool
	// verified holds the inputs of the last installation that found no problem.
	verified       inputs
	verifiedAt     time.Time
	verifiedReport *agentv1.ServerCertificate
}

type inputs struct {
	material      dbtls.Material
	custom, inUse string
}

// reverifyInterval is how often Refresh verifies signatures and expiry while no file changes.
const reverifyInterval = 10 * time.Second

// New reads and writes nothing.
func New(cfg Config) *Keeper {
	k := &Keeper{cfg: cfg}
	k.material.Store(&dbtls.Material{})
	k.report.Store(&agentv1.ServerCertificate{})
	k.refusal.Store(new(error))
	return k
}

// load keeps the last material while the file is missing or damaged, so that neither turns the verification off.
func (k *Keeper) load() dbtls.Material {
	var m dbtls.Material
	if text, err := os.ReadFile(k.cfg.MaterialFile); err == nil && json.Unmarshal(text, &m) == nil {
		k.material.Store(&m)
	}
	return *k.material.Load()
}

// Trust returns how the replica verifies its source. If it cannot update the CA file, connections use the previous one.
func (k *Keeper) Trust() dbtls.Trust {
	material := k.load()
	trust := material.Trust()
	if !trust.Verifies() {
		return trust
	}
	trust.File = k.cfg.CAFile
	if k.cfg.Drill {
		trust.ServerName = material.Host
	}
	k.writing.Lock()
	defer k.writing.Unlock()
	if stored, _ := os.ReadFile(trust.File); string(stored) != trust.CA {
		if err := k.cfg.WriteFile(trust.File, []byte(trust.CA)); err != nil {
			slog.Warn("cannot store the CA certificates with which the database verifies its source", "error", err)
		}
	}
	return trust
}

// Install writes ServedFile before a start. It fails only if the database would have no certificate at all.
func (k *Keeper) Install() error {
	k.writing.Lock()
	defer k.writing.Unlock()
	_, err := k.installLocked()
	if _, missing := os.Stat(k.cfg.ServedFile); missing == nil {
		return nil // Refresh retries, and returns the error
	}
	return err
}

// Refresh updates both files beside a running database, and calls reload after a change of its certificate.
// Report describes a certificate only after reload has succeeded.
func (k *Keeper) Refresh(reload func() error) error {
	k.Trust()
	k.writing.Lock()
	report, err := k.installLocked()
	unloaded := k.unloaded
	k.unloaded = false
	k.writing.Unlock()
	if unloaded {
		if failure := reload(); failure != nil {
			k.writing.Lock()
			defer k.writing.Unlock()
			k.unloaded = true
			return errors.Join(err, fmt.Errorf("the database cannot reload its certificate: %w", failure))
		}
	}
	if err == nil {
		k.report.Store(report)
	}
	return err
}

func (k *Keeper) installLocked() (*agentv1.ServerCertificate, error) {
	material := k.load()
	inUse, _ := os.ReadFile(k.cfg.ServedFile) // absent before the first start
	custom, invalid := readCustom(k.cfg.CustomDirectory)
	current := inputs{material: material, inUse: string(inUse)}
	if custom != nil {
		current.custom = string(custom.text)
	}
	if invalid == nil && current == k.verified && time.Since(k.verifiedAt) < reverifyInterval {
		return k.verifiedReport, nil
	}
	k.verifiedAt = time.Time{}
	s := selection{material: material, now: time.Now(), custom: custom, customError: invalid, inUse: parsePair(inUse)}
	chosen, refusal := s.choose()
	k.refusal.Store(&refusal)
	if chosen == nil {
		text, err := k.cfg.SelfSigned()
		if chosen = parsePair(text); chosen == nil {
			return nil, errors.Join(errors.New("cannot create the database's self-signed certificate"), err)
		}
	}
	if !bytes.Equal(chosen.text, inUse) {
		if err := k.cfg.WriteFile(k.cfg.ServedFile, chosen.text); err != nil {
			return nil, fmt.Errorf("cannot install the database's certificate: %w", err)
		}
		k.unloaded = true
	}
	report := s.describe(chosen, refusal)
	if report.GetTrusted() && report.GetProblem() == "" {
		k.verified, k.verifiedAt, k.verifiedReport = current, s.now, report
	}
	return report, nil
}

// Refusal says why the database does not present the certificate of CustomDirectory, or is nil.
func (k *Keeper) Refusal() error { return *k.refusal.Load() }

// Report implements guard.Certificates. It does not access the volume, and never waits for a writer.
func (k *Keeper) Report() (served *agentv1.ServerCertificate, peerCA string) {
	return k.report.Load(), k.load().Trust().CA
}
