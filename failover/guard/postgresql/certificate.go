package postgresql

import (
	"errors"
	"io/fs"
	"time"

	"tripod.dev/tripod/failover/guard/internal/servertls"
	"tripod.dev/tripod/internal/dbtls"
)

// served is the file with the certificate and the key that PostgreSQL presents. In one file they change together.
func (p *volumeFiles) served() string { return p.volume.Path("tripod", "tls.pem") }

func (p *configFiles) newCertificateKeeper() *servertls.Keeper {
	return servertls.New(servertls.Config{
		MaterialFile: p.cfg.IssuedTLS, CustomDirectory: p.cfg.TLS, Drill: p.cfg.Apart,
		ServedFile: p.served(), CAFile: p.volume.Path("tripod", "peer-ca.crt"), SelfSigned: p.selfSignedCertificate,
		WriteFile: func(path string, content []byte) error { return p.writeOwned(path, content, 0o600) },
	})
}

// selfSignedCertificate creates the certificate once, and then reads it from the volume.
func (p *configFiles) selfSignedCertificate() ([]byte, error) {
	certificateFile, keyFile := p.volume.Path("tripod", "server.crt"), p.volume.Path("tripod", "server.key")
	if pair, err := servertls.ReadPair(certificateFile, keyFile); !errors.Is(err, fs.ErrNotExist) {
		return pair, err
	}
	certificate, key, err := dbtls.SelfSigned(p.cfg.Cluster, time.Now())
	if err != nil {
		return nil, err
	}
	if err := errors.Join(p.writeOwned(certificateFile, certificate, 0o600), p.writeOwned(keyFile, key, 0o600)); err != nil {
		return nil, err
	}
	return servertls.ReadPair(certificateFile, keyFile)
}

// hostOptions returns the options of a connection string that name the server at host, and say how libpq verifies it.
func hostOptions(host string, trust dbtls.Trust) (server, verification string) {
	if !trust.Verifies() {
		return "host=" + host, "sslmode=require"
	}
	if server = "host=" + host; trust.ServerName != "" {
		server = "host=" + trust.ServerName + " hostaddr=" + host
	}
	return server, "sslmode=verify-full sslrootcert=" + trust.File
}
