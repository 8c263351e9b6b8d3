package identity

import (
	"context"
	"crypto"
	"crypto/x509"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// SignerDatabase signs the server certificate of a guarded database. The request has the subject of the database's guard.
const SignerDatabase = "tripod.dev/database"

// DatabaseIssuer issues server certificates from the CA of a Dataset. The hub's own CA never signs them.
type DatabaseIssuer interface {
	// Issue returns the certificate of a cluster's replica in PEM, followed by the CAs that the replica must trust.
	// The Signer retries after an error.
	Issue(ctx context.Context, d *v1alpha1.Dataset, cluster string, public crypto.PublicKey) ([]byte, error)
}

// SignDatabases makes the Signer accept requests for SignerDatabase. It must be called before Run.
func (s *Signer) SignDatabases(issuer DatabaseIssuer) { s.databases = issuer }

// judgeDatabase allows the same requesters as judgeGuard. The hub chooses the certificate's names.
func (r request) judgeDatabase(peer Peer) (grant, error) {
	g, err := r.judgeGuard(peer)
	g.leaf.usages = []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth}
	return g, err
}

func (s *Signer) issueDatabase(ctx context.Context, parsed request, peer Peer) ([]byte, error) {
	dataset, err := s.guarded(ctx, peer)
	if err != nil {
		return nil, err
	}
	if s.databases == nil || dataset.TLSPhase() == "" {
		return nil, refuse("the hub issues no server certificates for dataset %s/%s. Set its spec.tls.verification to Required", peer.Namespace, peer.Dataset)
	}
	return s.databases.Issue(ctx, dataset, peer.Cluster, parsed.csr.PublicKey)
}
