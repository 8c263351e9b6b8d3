package login

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/spf13/cobra"
	certificatesv1 "k8s.io/api/certificates/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	kubewait "k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/client-go/tools/clientcmd/api"

	"tripod.dev/tripod/cmd/tripodctl/internal/cli/hubconn"
)

// userCertificate requests a user's certificate from the hub.
type userCertificate struct {
	name    string
	groups  []string
	out     string
	valid   time.Duration
	approve bool
}

func NewUserCertificateCommand(conn *hubconn.Connection) *cobra.Command {
	var u userCertificate
	c := &cobra.Command{
		Use:   "user-certificate NAME --out KUBECONFIG",
		Short: "Request a client certificate for a user, and write a kubeconfig with it",
		Long: `Request a client certificate for a user, and write a kubeconfig with it.

The hub signs the certificate after someone approves the request with "kubectl certificate approve
NAME". If you have permission to approve it yourself, use --approve. The certificate only identifies
the user. To grant permissions, bind roles to the user or to a group.

The private key is stored only in KUBECONFIG. To lock a user out before the certificate expires,
remove the user's permissions, or add the user to the hub's deny list (see docs/access.md).`,
		Example: "  tripodctl user-certificate alice --group sre --out alice.kubeconfig --approve",
		Args:    cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			u.name = args[0]
			return u.run(cmd, conn)
		},
	}
	c.Flags().StringSliceVar(&u.groups, "group", nil, "a group of the user; may be repeated")
	c.Flags().StringVar(&u.out, "out", "", "the kubeconfig to write, a new file (required)")
	c.Flags().DurationVar(&u.valid, "valid", 30*24*time.Hour, "how long the certificate is valid, at most one year")
	c.Flags().BoolVar(&u.approve, "approve", false, "approve the request immediately, as yourself")
	_ = c.MarkFlagRequired("out") // the flag exists
	return c
}

func (u userCertificate) run(cmd *cobra.Command, conn *hubconn.Connection) error {
	if _, err := os.Stat(u.out); err == nil {
		return fmt.Errorf("file %s already exists: choose a new file name", u.out)
	}
	config, err := conn.RESTConfig()
	if err != nil {
		return err
	}
	client, err := kubernetes.NewForConfig(config)
	if err != nil {
		return fmt.Errorf("cannot create a client for the hub's API: %w", err)
	}
	key, request, err := u.request()
	if err != nil {
		return err
	}
	requests := client.CertificatesV1().CertificateSigningRequests()
	made, err := requests.Create(cmd.Context(), request, metav1.CreateOptions{})
	if err != nil {
		return fmt.Errorf("cannot request a certificate for user %q: %w", u.name, err)
	}
	if u.approve {
		made.Status.Conditions = append(made.Status.Conditions, certificatesv1.CertificateSigningRequestCondition{
			Type: certificatesv1.CertificateApproved, Status: corev1.ConditionTrue, Reason: "TripodctlApproved",
			Message: "approved with tripodctl user-certificate --approve",
		})
		if _, err := requests.UpdateApproval(cmd.Context(), made.Name, made, metav1.UpdateOptions{}); err != nil {
			return fmt.Errorf("cannot approve CertificateSigningRequest %s: %w", made.Name, err)
		}
	} else {
		fmt.Fprintf(cmd.ErrOrStderr(), "waiting for an administrator to approve the certificate request: kubectl certificate approve %s\n", made.Name)
	}
	certificate, err := awaitCertificate(cmd.Context(), client, made.Name)
	if err != nil {
		return err
	}
	ca, err := conn.TrustedCAs(cmd.Context(), config)
	if err != nil {
		return err
	}
	if err := u.write(config, ca, certificate, key); err != nil {
		return err
	}
	fmt.Fprintf(cmd.OutOrStdout(), "wrote kubeconfig %s for user %s. To grant permissions, bind RBAC roles to that user or to the groups %q\n",
		u.out, u.name, u.groups)
	return nil
}

// request generates a key and a signing request for it.
func (u userCertificate) request() (keyPEM []byte, request *certificatesv1.CertificateSigningRequest, err error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, nil, fmt.Errorf("cannot generate a key: %w", err)
	}
	der, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return nil, nil, fmt.Errorf("cannot encode the key: %w", err)
	}
	csr, err := x509.CreateCertificateRequest(rand.Reader, &x509.CertificateRequest{Subject: pkix.Name{CommonName: u.name, Organization: u.groups}}, key)
	if err != nil {
		return nil, nil, fmt.Errorf("cannot generate a signing request: %w", err)
	}
	seconds := int32(min(u.valid.Seconds(), 10*365*24*3600))
	return pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der}), &certificatesv1.CertificateSigningRequest{
		ObjectMeta: metav1.ObjectMeta{GenerateName: "person-"},
		Spec: certificatesv1.CertificateSigningRequestSpec{
			Request: pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE REQUEST", Bytes: csr}), SignerName: certificatesv1.KubeAPIServerClientSignerName,
			Usages: []certificatesv1.KeyUsage{certificatesv1.UsageDigitalSignature, certificatesv1.UsageClientAuth}, ExpirationSeconds: &seconds,
		},
	}, nil
}

// awaitCertificate waits for the hub's answer to a signing request.
func awaitCertificate(ctx context.Context, client kubernetes.Interface, name string) (certificate []byte, err error) {
	err = kubewait.PollUntilContextCancel(ctx, time.Second/4, true, func(ctx context.Context) (bool, error) {
		request, err := client.CertificatesV1().CertificateSigningRequests().Get(ctx, name, metav1.GetOptions{})
		if err != nil {
			return false, fmt.Errorf("cannot read the signing request %s: %w", name, err)
		}
		for _, c := range request.Status.Conditions {
			if c.Type == certificatesv1.CertificateDenied || c.Type == certificatesv1.CertificateFailed {
				return false, errors.New(c.Message)
			}
		}
		certificate = request.Status.Certificate
		return len(certificate) > 0, nil
	})
	return certificate, err
}

// write writes the new kubeconfig, with the server of the current one.
func (u userCertificate) write(config *rest.Config, ca, certificate, key []byte) error {
	k := api.NewConfig()
	k.Clusters["hub"] = &api.Cluster{Server: config.Host, CertificateAuthorityData: ca, TLSServerName: config.ServerName}
	k.AuthInfos[u.name] = &api.AuthInfo{ClientCertificateData: certificate, ClientKeyData: key}
	k.Contexts["hub"] = &api.Context{Cluster: "hub", AuthInfo: u.name}
	k.CurrentContext = "hub"
	text, err := clientcmd.Write(*k)
	if err != nil {
		return fmt.Errorf("cannot encode the kubeconfig: %w", err)
	}
	if err := os.WriteFile(u.out, text, 0o600); err != nil {
		return fmt.Errorf("cannot write the kubeconfig: %w", err)
	}
	return nil
}
