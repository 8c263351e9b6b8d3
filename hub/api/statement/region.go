package statement

import (
	"bytes"
	"crypto/ed25519"
	"crypto/sha256"
	"crypto/tls"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// These prefixes keep a signature for one purpose from being valid for another.
const (
	regionDomain     = "tripod.dev/region-loss/v1\n"
	connectionDomain = "tripod.dev/operator-connection/v1"
)

// ProofHeader is the gRPC metadata key of ProveConnection's result.
const ProofHeader = "tripod-operator-proof"

// EncodeRegion returns the JSON that operators sign to declare a region lost.
func EncodeRegion(loss *v1alpha1.RegionLoss) []byte {
	text, _ := json.Marshal(loss) // the type has no value that cannot be encoded
	return text
}

// DecodeRegion refuses a statement that EncodeRegion would write differently, so that nobody signs a field that was not shown.
func DecodeRegion(text []byte) (*v1alpha1.RegionLoss, error) {
	loss := &v1alpha1.RegionLoss{}
	if err := json.Unmarshal(text, loss); err != nil {
		return nil, fmt.Errorf("cannot parse the statement: %w", err)
	}
	if !bytes.Equal(EncodeRegion(loss), text) {
		return nil, errors.New("the statement was changed, or comes from another version of Tripod. Use the tripodctl of the hub's version")
	}
	return loss, nil
}

// RegionDigest is the statement's SHA-256, in hexadecimal digits.
func RegionDigest(loss *v1alpha1.RegionLoss) string {
	return fmt.Sprintf("%x", sha256.Sum256(EncodeRegion(loss)))
}

// RegionID is the short name by which operators refer to a statement.
func RegionID(loss *v1alpha1.RegionLoss) string { return RegionDigest(loss)[:12] }

// SignRegion signs a statement.
func SignRegion(loss *v1alpha1.RegionLoss, operator string, key ed25519.PrivateKey) Signature {
	return Signature{Operator: operator, Value: ed25519.Sign(key, signedBytes(regionDomain, operator, EncodeRegion(loss)))}
}

// RegionSigners returns the operators who have signed a statement. It fails if a signature is invalid, or a key is used twice.
func RegionSigners(loss *v1alpha1.RegionLoss, signatures []Signature, keys map[string]ed25519.PublicKey) ([]string, error) {
	return signers(regionDomain, EncodeRegion(loss), signatures, keys)
}

// ProveConnection authenticates an operator without an identity provider. The proof is valid only on this TLS connection
// (RFC 5705), so it cannot be replayed and needs no clock.
func ProveConnection(connection *tls.ConnectionState, key ed25519.PrivateKey) (string, error) {
	challenge, err := challengeOf(connection)
	if err != nil {
		return "", err
	}
	return base64.StdEncoding.EncodeToString(ed25519.Sign(key, challenge)), nil
}

// ConnectedOperator returns the operator whose key has made a proof, or false.
func ConnectedOperator(connection *tls.ConnectionState, proof string, keys map[string]ed25519.PublicKey) (string, bool) {
	challenge, errChallenge := challengeOf(connection)
	signature, errSignature := base64.StdEncoding.DecodeString(proof)
	if errChallenge != nil || errSignature != nil {
		return "", false
	}
	for _, operator := range slices.Sorted(maps.Keys(keys)) {
		if ed25519.Verify(keys[operator], challenge, signature) {
			return operator, true
		}
	}
	return "", false
}

func challengeOf(connection *tls.ConnectionState) ([]byte, error) {
	material, err := connection.ExportKeyingMaterial("EXPORTER-"+connectionDomain, nil, sha256.Size)
	if err != nil {
		return nil, fmt.Errorf("cannot bind the operator's key to the TLS connection: %w", err)
	}
	return append([]byte(connectionDomain+"\n"), material...), nil
}
