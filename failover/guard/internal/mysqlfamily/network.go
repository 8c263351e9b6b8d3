package mysqlfamily

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"tripod.dev/tripod/failover/guard/internal/nofollow"
	"tripod.dev/tripod/failover/guard/internal/servertls"
	"tripod.dev/tripod/internal/dbtls"
	"tripod.dev/tripod/internal/durable"
	"tripod.dev/tripod/internal/mysql/mycnf"
	"tripod.dev/tripod/internal/mysql/server"
)

// Network returns the arguments of a server that others reach. It requires TLS unless my.cnf says otherwise.
func (p *Place) Network(options map[string]string) ([]string, error) {
	if p.Apart && !p.Listens {
		return []string{"--skip-networking"}, nil
	}
	if err := p.Certificates.Install(); err != nil {
		return nil, err
	}
	args := []string{fmt.Sprint("--port=", p.Port), "--ssl-cert=" + p.served(), "--ssl-key=" + p.served(), "--require-secure-transport"}
	return append(args, namedArguments(options[mycnf.Parameter], secureTransport)...), p.Own(p.served())
}

// served is the file with the certificate and the key that the server presents.
func (p *Place) served() string { return p.Volume.Path("tripod", strings.ToLower(p.Product)+".pem") }

func (p *Place) newCertificateKeeper() *servertls.Keeper {
	return servertls.New(servertls.Config{
		MaterialFile: p.IssuedTLS, CustomDirectory: p.TLS, Drill: p.Apart,
		ServedFile: p.served(), CAFile: p.Volume.Path("tripod", "peer-ca.crt"), SelfSigned: p.lastOrSelfSignedCertificate,
		WriteFile: func(path string, content []byte) error {
			temporary := path + ".tripod"
			if err := durable.WriteFile(temporary, content, 0o600); err != nil {
				return err
			}
			if err := p.Own(temporary); err != nil {
				return err
			}
			return durable.Rename(temporary, path)
		},
	})
}

func (p *Place) lastOrSelfSignedCertificate() ([]byte, error) {
	if last, err := nofollow.ReadFile(p.served()); !errors.Is(err, os.ErrNotExist) {
		return last, err
	}
	certificate, key, err := dbtls.SelfSigned(p.Cluster, time.Now())
	return slices.Concat(certificate, key), err
}

// SourceLogin returns a login to another replica, which verifies that replica's certificate if the Dataset requires it.
func (p *Place) SourceLogin(address, user, password string) server.Login {
	return server.Login{Address: address, User: user, Password: password, Trust: p.Certificates.Trust()}
}

// renewCertificate makes the running server present a new certificate. Open sessions are not affected.
func (in *Instance) renewCertificate(ctx context.Context) {
	if in.lifecycle.place.Apart {
		return
	}
	KeepUp(ctx, time.Second, "update the database's certificate", func() error {
		return in.lifecycle.place.Certificates.Refresh(func() error { return in.lifecycle.flavor.ReloadTLS(ctx, in.Client) })
	})
}
