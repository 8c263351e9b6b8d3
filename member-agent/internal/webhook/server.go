// Package webhook is the agent's mutating admission webhook. It lets a deployment pipeline apply the original manifests of
// a protected database without undoing the protection (decision 0062). It needs no connection to the hub.
package webhook

import (
	"bytes"
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/client-go/kubernetes"
	"sigs.k8s.io/controller-runtime/pkg/webhook/admission"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

const (
	// configurationName is the MutatingWebhookConfiguration in the agent's manifest.
	configurationName = "tripod-agent"
	// serviceName names the webhook's Service, and the Secret with the certificate that all replicas share.
	serviceName = "tripod-agent-webhook"
	// syncInterval bounds how long a re-created configuration or Secret interrupts the webhook.
	syncInterval = 10 * time.Second
)

// Server serves the webhook in one agent replica.
type Server struct {
	Client    kubernetes.Interface
	Namespace string
	Listen    string
	Log       *slog.Logger

	certificate atomic.Pointer[tls.Certificate]
}

// Run serves until ctx ends, and keeps the configuration's caBundle up to date.
func (s *Server) Run(ctx context.Context) error {
	mux := http.NewServeMux()
	mux.Handle("POST /statefulsets", handler(reviewStatefulSet))
	mux.Handle("POST /services", handler(reviewService))
	server := &http.Server{Addr: s.Listen, Handler: mux, ReadTimeout: 10 * time.Second, TLSConfig: &tls.Config{
		MinVersion:     tls.VersionTLS12,
		GetCertificate: func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return s.certificate.Load(), nil },
	}}
	group, ctx := errgroup.WithContext(ctx)
	group.Go(func() error { return server.ListenAndServeTLS("", "") })
	group.Go(func() error {
		wait.UntilWithContext(ctx, func(ctx context.Context) {
			if err := s.syncCertificate(ctx); err != nil && ctx.Err() == nil {
				s.Log.Warn("cannot set up the certificate of the admission webhook; retrying", "error", err)
			}
		}, syncInterval)
		return server.Close()
	})
	if err := group.Wait(); !errors.Is(err, http.ErrServerClosed) {
		return err
	}
	return nil
}

// handler decodes an update. review edits the new object, and returns a warning for the client or the reason for a denial.
func handler[T any](review func(live, next *T) (warning string, _ error)) http.Handler {
	return &admission.Webhook{Handler: admission.HandlerFunc(func(_ context.Context, request admission.Request) admission.Response {
		var live, next T
		if err := errors.Join(json.Unmarshal(request.OldObject.Raw, &live), json.Unmarshal(request.Object.Raw, &next)); err != nil {
			return admission.Errored(http.StatusBadRequest, err)
		}
		// Both sides of the patch come from the Go type, so the patch does not remove fields that the type lacks.
		before, _ := json.Marshal(&next)
		warning, err := review(&live, &next)
		if err != nil {
			return admission.Denied(err.Error())
		}
		after, _ := json.Marshal(&next)
		response := admission.PatchResponseFromRaw(before, after)
		if warning != "" {
			response.Warnings = []string{warning}
		}
		return response
	})}
}

// syncCertificate does nothing for an agent whose manifest has no webhook.
func (s *Server) syncCertificate(ctx context.Context) error {
	configurations := s.Client.AdmissionregistrationV1().MutatingWebhookConfigurations()
	configuration, err := configurations.Get(ctx, configurationName, metav1.GetOptions{ResourceVersion: "0"})
	if apierrors.IsNotFound(err) {
		return nil
	} else if err != nil {
		return err
	}
	secret, err := s.ensureSecret(ctx)
	if err != nil {
		return err
	}
	bundle := secret.Data[corev1.TLSCertKey]
	certificate, err := tls.X509KeyPair(bundle, secret.Data[corev1.TLSPrivateKeyKey])
	if err != nil {
		return fmt.Errorf("the Secret %s/%s is invalid. Delete it, so that the agent re-creates it: %w", s.Namespace, serviceName, err)
	}
	s.certificate.Store(&certificate)
	var outdated []any
	for _, w := range configuration.Webhooks {
		if !bytes.Equal(w.ClientConfig.CABundle, bundle) {
			outdated = append(outdated, map[string]any{"name": w.Name, "clientConfig": map[string]any{"caBundle": bundle}})
		}
	}
	if len(outdated) == 0 {
		return nil
	}
	patch, _ := json.Marshal(map[string]any{"webhooks": outdated})
	_, err = configurations.Patch(ctx, configurationName, types.StrategicMergePatchType, patch, metav1.PatchOptions{FieldManager: v1alpha1.FieldManager})
	return err
}

func (s *Server) ensureSecret(ctx context.Context) (*corev1.Secret, error) {
	secrets := s.Client.CoreV1().Secrets(s.Namespace)
	secret, err := secrets.Get(ctx, serviceName, metav1.GetOptions{})
	if !apierrors.IsNotFound(err) {
		return secret, err
	}
	data, err := selfSigned(serviceName + "." + s.Namespace + ".svc")
	if err != nil {
		return nil, err
	}
	secret = &corev1.Secret{ObjectMeta: metav1.ObjectMeta{Name: serviceName}, Type: corev1.SecretTypeTLS, Data: data}
	secret, err = secrets.Create(ctx, secret, metav1.CreateOptions{})
	if apierrors.IsAlreadyExists(err) {
		return secrets.Get(ctx, serviceName, metav1.GetOptions{})
	}
	return secret, err
}

// selfSigned returns the data of a TLS Secret. The certificate does not expire (RFC 5280, 4.1.2.5), because only the
// configuration's caBundle trusts it. Deleting the Secret rotates it.
func selfSigned(host string) (map[string][]byte, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, err
	}
	template := &x509.Certificate{DNSNames: []string{host}, NotBefore: time.Unix(0, 0), NotAfter: time.Date(9999, 12, 31, 23, 59, 59, 0, time.UTC),
		KeyUsage: x509.KeyUsageDigitalSignature, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth}}
	certificate, certificateErr := x509.CreateCertificate(rand.Reader, template, template, &key.PublicKey, key)
	private, keyErr := x509.MarshalPKCS8PrivateKey(key)
	return map[string][]byte{
		corev1.TLSCertKey:       pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certificate}),
		corev1.TLSPrivateKeyKey: pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private}),
	}, errors.Join(certificateErr, keyErr)
}
