package api

import (
	"context"
	"crypto/ecdsa"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"
	clientcmdapi "k8s.io/client-go/tools/clientcmd/api"

	"tripod.dev/tripod/deploy/agent"
	"tripod.dev/tripod/test/multikind/center/pki"
)

// ClusterName is that of a Fleet's cluster.
const ClusterName = "large"

// Fleet is a hub and one cluster that is invited to it, as processes.
type Fleet struct {
	Hub, Cluster *Server
	// Direct asks the cluster's API server.
	Direct kubernetes.Interface
	// AgentMember is the hub member that a new agent connects to first. The agent discovers the others from it.
	AgentMember HubMember
	config      Config
}

// WithFleet runs a Fleet as long as use does.
func WithFleet(ctx context.Context, c Config, use func(*Fleet) error) (err error) {
	f := &Fleet{config: c}
	defer func() {
		for _, server := range []*Server{f.Hub, f.Cluster} {
			if server != nil {
				err = errors.Join(err, server.Stop())
			}
		}
	}()
	if f.Hub, err = StartHub(ctx, c); err != nil {
		return err
	}
	if f.Cluster, err = StartPeer(ctx, c); err != nil {
		return err
	}
	if f.Direct, err = kubernetes.NewForConfig(f.Cluster.Unlimited("")); err != nil {
		return err
	}
	if err := f.invite(ctx); err != nil {
		return err
	}
	return use(f)
}

// Unlimited reaches a route of the server, without a client's limit of the rate.
func (s *Server) Unlimited(route string) *rest.Config {
	config := rest.CopyConfig(s.Config)
	config.Host += route
	config.QPS, config.DisableCompression, config.WarningHandler = -1, true, rest.NoWarnings{}
	return config
}

// StartAgent runs a replica of the cluster's agent, which ends with the cluster.
func (f *Fleet) StartAgent(replica string) error {
	return f.Cluster.Run(f.config.Folder, filepath.Join(f.config.BinDir, "tripod-agent"), "--replica="+replica, "--cluster", ClusterName,
		"--hub", f.AgentMember.Sessions(), "--kubeconfig", f.Kubeconfig(), "--join-token-file", f.tokenFile(), "--listen-guard", "127.0.0.1:0", "--listen-health", "")
}

var followedMember = regexp.MustCompile(`(?s).*following the desired state[^\n]*(bench-\d+)`)

// FollowedBy returns the name of the hub member that sends the desired state to an agent replica, according to the replica's log.
func (f *Fleet) FollowedBy(replica string) (string, error) {
	log, err := os.ReadFile(filepath.Join(f.config.Folder, "--replica="+replica+".log"))
	if err != nil {
		return "", fmt.Errorf("read the agent's log: %w", err)
	}
	match := followedMember.FindSubmatch(log)
	if match == nil {
		return "", errors.New("the agent's log names no hub member that it follows")
	}
	return string(match[1]), nil
}

// Kubeconfig is the file of the cluster's administrator.
func (f *Fleet) Kubeconfig() string { return filepath.Join(f.config.Folder, "cluster.kubeconfig") }
func (f *Fleet) tokenFile() string  { return filepath.Join(f.config.Folder, "join-token") }

// invite makes the agent's namespace, join token and kubeconfig.
func (f *Fleet) invite(ctx context.Context) error {
	if _, err := f.Direct.CoreV1().Namespaces().Create(ctx, &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: agent.Namespace}},
		metav1.CreateOptions{}); err != nil {
		return fmt.Errorf("make the agent's namespace: %w", err)
	}
	token, err := f.tripodctl(ctx, "join-token", ClusterName, "--region", "here", "--center", "here")
	if err != nil {
		return fmt.Errorf("make a join token: %w", err)
	}
	admin := f.Cluster.Config
	return errors.Join(os.WriteFile(f.tokenFile(), token, 0o600), clientcmd.WriteToFile(clientcmdapi.Config{
		Clusters:  map[string]*clientcmdapi.Cluster{ClusterName: {Server: admin.Host, CertificateAuthority: admin.CAFile}},
		AuthInfos: map[string]*clientcmdapi.AuthInfo{"admin": {ClientCertificate: admin.CertFile, ClientKey: admin.KeyFile}},
		Contexts:  map[string]*clientcmdapi.Context{ClusterName: {Cluster: ClusterName, AuthInfo: "admin"}}, CurrentContext: ClusterName,
	}, f.Kubeconfig()))
}

// HubAuthority is the hub's own: it vouches for everybody here.
func HubAuthority(folder string) (*pki.Authority, error) {
	of, to := filepath.Join(HubData(folder), "pki"), filepath.Join(folder, "people")
	certificate, err := os.ReadFile(filepath.Join(of, "ca.crt"))
	if err != nil {
		return nil, fmt.Errorf("read the hub's authority: %w", err)
	}
	text, err := os.ReadFile(filepath.Join(of, "ca.key"))
	if err != nil {
		return nil, fmt.Errorf("read the hub's authority: %w", err)
	}
	block, _ := pem.Decode(text)
	if block == nil {
		return nil, errors.New("the key of the hub's authority is not PEM")
	}
	key, err := x509.ParsePKCS8PrivateKey(block.Bytes)
	if err != nil {
		return nil, fmt.Errorf("read the key of the hub's authority: %w", err)
	}
	elliptic, ok := key.(*ecdsa.PrivateKey)
	if !ok {
		return nil, fmt.Errorf("the key of the hub's authority is a %T, want an ECDSA key", key)
	}
	der, err := x509.MarshalECPrivateKey(elliptic)
	if err != nil {
		return nil, fmt.Errorf("encode the key of the hub's authority: %w", err)
	}
	if err := os.MkdirAll(to, 0o700); err != nil {
		return nil, fmt.Errorf("make %s: %w", to, err)
	}
	files := map[string][]byte{"ca.crt": certificate, "ca.key": pem.EncodeToMemory(&pem.Block{Type: "EC PRIVATE KEY", Bytes: der})}
	for name, text := range files {
		if err := os.WriteFile(filepath.Join(to, name), text, 0o600); err != nil {
			return nil, fmt.Errorf("copy the hub's authority: %w", err)
		}
	}
	return pki.OpenAuthority(to, "ca")
}
