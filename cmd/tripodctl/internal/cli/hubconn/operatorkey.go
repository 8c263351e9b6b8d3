package hubconn

import (
	"context"
	"crypto/ed25519"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/credentials"
	"k8s.io/client-go/rest"

	"tripod.dev/tripod/hub/api/statement"
	"tripod.dev/tripod/hub/api/textfile"
	hubv1 "tripod.dev/tripod/proto/hub/v1"
)

// Regions opens the Regions API. With an operator's key, it ignores the kubeconfig's credentials, whose identity provider may be lost.
func (c *Connection) Regions(key ed25519.PrivateKey) (hubv1.RegionsClient, func(), error) {
	config, err := c.RESTConfig()
	if err != nil {
		return nil, nil, err
	}
	// The member restarts during the recovery.
	options := []grpc.DialOption{grpc.WithConnectParams(grpc.ConnectParams{MinConnectTimeout: RPCTimeout,
		Backoff: backoff.Config{BaseDelay: 250 * time.Millisecond, Multiplier: 1.2, MaxDelay: time.Second}})}
	if key != nil {
		config, options = rest.AnonymousClientConfig(config), append(options, grpc.WithPerRPCCredentials(keyProof(key)))
	}
	conn, err := c.dialRPC(config, options...)
	if err != nil {
		return nil, nil, err
	}
	return hubv1.NewRegionsClient(conn), func() { _ = conn.Close() }, nil
}

// keyProof authenticates each call with an operator's key.
type keyProof ed25519.PrivateKey

func (keyProof) RequireTransportSecurity() bool { return true }

func (k keyProof) GetRequestMetadata(ctx context.Context, _ ...string) (map[string]string, error) {
	request, _ := credentials.RequestInfoFromContext(ctx)
	connection, ok := request.AuthInfo.(credentials.TLSInfo)
	if !ok {
		return nil, errors.New("an operator key requires a TLS connection")
	}
	proof, err := statement.ProveConnection(&connection.State, ed25519.PrivateKey(k))
	return map[string]string{statement.ProofHeader: proof}, err
}

// ReadOperatorKey reads the file that `tripodctl hub operator-key new` writes.
func ReadOperatorKey(path string) (ed25519.PrivateKey, error) {
	text, err := textfile.Read(path)
	if err != nil {
		return nil, fmt.Errorf("cannot read the key: %w", err)
	}
	block, _ := pem.Decode(text)
	if block == nil {
		return nil, fmt.Errorf("key file %s is not in PEM format: create a key with `tripodctl hub operator-key new`", path)
	}
	key, err := x509.ParsePKCS8PrivateKey(block.Bytes)
	if err != nil {
		return nil, fmt.Errorf("cannot read the key %s: %w", path, err)
	}
	signer, ok := key.(ed25519.PrivateKey)
	if !ok {
		return nil, fmt.Errorf("key file %s does not contain an Ed25519 key. Create a key with `tripodctl hub operator-key new`", path)
	}
	return signer, nil
}
