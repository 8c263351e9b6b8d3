package cell

import (
	"fmt"
	"path/filepath"

	"tripod.dev/tripod/failover/guard/internal/nofollow"
	"tripod.dev/tripod/internal/sqlquote"
)

// authenticateSource returns the options of a connection string that authenticate another cell's primary. That server must always
// prove that it knows the random password, in a SCRAM exchange that is bound to its TLS certificate. If the command has a CA,
// the certificate must also verify. The CA is stored next to the passfile, under the given name.
func (c *command) authenticateSource(name string) (string, error) {
	if c.SourceCA == "" {
		return "sslmode=require channel_binding=require", nil
	}
	path := filepath.Join(filepath.Dir(c.cfg.Passfile), name)
	if stored, _ := nofollow.ReadFile(path); string(stored) != c.SourceCA {
		if err := c.cfg.WriteFile(path, []byte(c.SourceCA)); err != nil {
			return "", fmt.Errorf("cannot store the CA of the database to copy from: %w", err)
		}
	}
	return fmt.Sprintf("sslmode=verify-full sslrootcert=%s channel_binding=require", sqlquote.ConnInfoValue(path)), nil
}
