// Package jointoken is the text of a join token and the Secret behind it. It
// imports nothing of Tripod, so that tripodctl, the agent and the hub share it.
//
// A token lets one cluster join one hub once: CLUSTER.ID.SECRET.CAHASH. The
// first part binds it to a cluster's name, the second and third are a
// Kubernetes bootstrap token, and the last pins the hub's CA, so that the agent
// speaks to no impostor.
package jointoken

import (
	"crypto/rand"
	"crypto/sha256"
	"crypto/x509"
	"encoding/hex"
	"fmt"
	"regexp"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

const (
	// Namespace is where the Secrets of tokens are.
	Namespace = metav1.NamespaceSystem
	// Group is the group of whoever presents a token.
	Group = "system:bootstrappers:tripod"
	// AnnotationCluster on a token's Secret names the cluster it is for.
	AnnotationCluster = "tripod.dev/cluster"
	// AnnotationRejoin, "true" on a token's Secret, allows a cluster that has
	// an agent certificate to get another.
	AnnotationRejoin = "tripod.dev/rejoin"
	// AnnotationUsedBy on a token's Secret is the UID of the signing request
	// that consumed it.
	AnnotationUsedBy = "tripod.dev/used-by"
	// UserPrefix precedes the token's ID in the name of its user.
	UserPrefix = "system:bootstrap:"

	secretPrefix = "bootstrap-token-"
)

// Token is a parsed join token.
type Token struct {
	// Cluster is the name the token is for.
	Cluster string
	// ID is public, six characters; Secret is not, sixteen characters.
	ID, Secret string
	// CAHash is the SHA-256 of the hub CA's public key (SubjectPublicKeyInfo).
	CAHash [sha256.Size]byte
}

var (
	clusterPattern = regexp.MustCompile(`^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?$`)
	idPattern      = regexp.MustCompile(`^[a-z0-9]{6}$`)
	secretPattern  = regexp.MustCompile(`^[a-z0-9]{16}$`)
)

// New makes a token for cluster at the hub whose CA is ca.
func New(cluster string, ca *x509.Certificate) (Token, error) {
	if !clusterPattern.MatchString(cluster) {
		return Token{}, fmt.Errorf("cluster name %q is not a DNS label: use lower-case letters, digits and '-', 63 characters at most", cluster)
	}
	id, err := randomText(6)
	if err != nil {
		return Token{}, err
	}
	secret, err := randomText(16)
	if err != nil {
		return Token{}, err
	}
	return Token{Cluster: cluster, ID: id, Secret: secret, CAHash: HashCA(ca)}, nil
}

// HashCA is what a token pins of a CA.
func HashCA(ca *x509.Certificate) [sha256.Size]byte { return sha256.Sum256(ca.RawSubjectPublicKeyInfo) }

// String is the token's text. It is a secret.
func (t Token) String() string {
	return strings.Join([]string{t.Cluster, t.ID, t.Secret, hex.EncodeToString(t.CAHash[:])}, ".")
}

// Parse reads a token's text. Errors repeat nothing of it: the text may be any secret.
func Parse(text string) (Token, error) {
	parts := strings.Split(strings.TrimSpace(text), ".")
	bad := func(what string) (Token, error) {
		return Token{}, fmt.Errorf("join token is malformed, because %s. Copy the whole token (CLUSTER.ID.SECRET.CAHASH)", what)
	}
	if strings.TrimSpace(text) == "" {
		return bad("the token is empty")
	}
	if len(parts) != 4 {
		return bad(fmt.Sprintf("the token has %d parts instead of 4", len(parts)))
	}
	hash, err := hex.DecodeString(parts[3])
	switch {
	case !clusterPattern.MatchString(parts[0]):
		return bad("the token's first part is not a valid cluster name")
	case !idPattern.MatchString(parts[1]):
		return bad("the token's second part is not a valid token ID")
	case !secretPattern.MatchString(parts[2]):
		return bad("the token's third part is not a valid token secret")
	case err != nil || len(hash) != sha256.Size:
		return bad("the token's last part is not a SHA-256 hash")
	}
	token := Token{Cluster: parts[0], ID: parts[1], Secret: parts[2]}
	copy(token.CAHash[:], hash)
	return token, nil
}

// ForCluster fails unless the token is for cluster.
func (t Token) ForCluster(cluster string) error {
	if t.Cluster != cluster {
		return fmt.Errorf("the join token is for cluster %q, but this cluster is %q: create a token with `tripodctl join-token %s`", t.Cluster, cluster, cluster)
	}
	return nil
}

// Bearer is the bearer token for the hub's Kubernetes API.
func (t Token) Bearer() string { return t.ID + "." + t.Secret }

// User is who the hub's API server says presents the token.
func (t Token) User() string { return UserPrefix + t.ID }

// Rejected explains a 401 from the hub: it no longer knows the token.
func (t Token) Rejected() error {
	return fmt.Errorf("the hub does not accept the join token of cluster %q. A token is valid for one use, until it expires or is revoked. To join, %s",
		t.Cluster, Remedy(t.Cluster))
}

// Remedy says how a cluster gets a token in the place of one that is no good.
func Remedy(cluster string) string {
	return fmt.Sprintf("create a new token with `tripodctl join-token %s`, with --rejoin if the cluster has joined before", cluster)
}

// SecretName is the name of the Secret of the token with that ID.
func SecretName(id string) string { return secretPrefix + id }

// NewSecret is the Secret that makes the hub accept t until expires. rejoin
// allows a cluster that has joined to join again.
func (t Token) NewSecret(expires time.Time, rejoin bool) *corev1.Secret {
	secret := &corev1.Secret{
		TypeMeta: metav1.TypeMeta{APIVersion: "v1", Kind: "Secret"},
		ObjectMeta: metav1.ObjectMeta{
			Namespace:   Namespace,
			Name:        SecretName(t.ID),
			Annotations: map[string]string{AnnotationCluster: t.Cluster},
		},
		Type: corev1.SecretTypeBootstrapToken,
		StringData: map[string]string{
			"description":                    "joins cluster " + t.Cluster,
			"token-id":                       t.ID,
			"token-secret":                   t.Secret,
			"expiration":                     expires.UTC().Format(time.RFC3339),
			"usage-bootstrap-authentication": "true",
			"auth-extra-groups":              Group,
		},
	}
	if rejoin {
		secret.Annotations[AnnotationRejoin] = "true"
	}
	return secret
}

// randomText draws n characters of the 36 that bootstrap tokens allow,
// uniformly.
func randomText(n int) (string, error) {
	const alphabet = "0123456789abcdefghijklmnopqrstuvwxyz"
	text := make([]byte, 0, n)
	buffer := make([]byte, 64)
	for len(text) < n {
		if _, err := rand.Read(buffer); err != nil {
			return "", fmt.Errorf("cannot generate a join token: %w", err)
		}
		for _, b := range buffer {
			if int(b) < 256/len(alphabet)*len(alphabet) && len(text) < n {
				text = append(text, alphabet[int(b)%len(alphabet)])
			}
		}
	}
	return string(text), nil
}
