package effector

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/util/sets"
)

// failingOffice records the distinct signing requests, and fails as the test tells it to.
type failingOffice struct {
	*office
	requests          sets.Set[string]
	signErr, storeErr error
}

func (o *failingOffice) GuardCertificate(ctx context.Context, namespace, dataset string, request []byte) (certificate, ca []byte, err error) {
	if o.requests.Insert(string(request)); o.signErr != nil {
		return nil, nil, o.signErr
	}
	return o.office.GuardCertificate(ctx, namespace, dataset, request)
}

func (o *failingOffice) PutSecret(ctx context.Context, namespace, name string, data map[string][]byte) error {
	if o.storeErr != nil {
		return o.storeErr
	}
	return o.office.PutSecret(ctx, namespace, name, data)
}

func TestRetriesRepeatASigningRequestUnlessItWasDenied(t *testing.T) {
	for name, c := range map[string]struct {
		signErr, storeErr error
		requests          int
	}{
		"the hub is slow":              {signErr: context.DeadlineExceeded, requests: 1},
		"the Secret cannot be written": {storeErr: errors.New("connection refused"), requests: 1},
		"the hub denies the request":   {signErr: fmt.Errorf("%w: no such dataset", ErrCertificateDenied), requests: 4},
	} {
		t.Run(name, func(t *testing.T) {
			o := &failingOffice{office: newOffice(t), requests: sets.New[string](), signErr: c.signErr, storeErr: c.storeErr}
			e, err := New(Config{Cluster: "north-1", Replica: "agent-0", Listen: "127.0.0.1:0", Identity: o, Certificates: o, Secrets: o,
				Active: func() bool { return true }})
			if err != nil {
				t.Fatal(err)
			}
			refresh := func() error { return certifier{e}.refresh(t.Context(), e.replica(ledgerKey), nil, time.Now()) }
			for range 3 {
				if refresh() == nil {
					t.Fatal("an attempt succeeded despite the fault")
				}
			}
			o.signErr, o.storeErr = nil, nil
			if err := refresh(); err != nil {
				t.Fatal(err)
			}
			if _, err := tls.X509KeyPair(o.secret["tls.crt"], o.secret["tls.key"]); err != nil || len(o.requests) != c.requests {
				t.Fatalf("four attempts made %d requests, want %d; the key pair's error is %v", len(o.requests), c.requests, err)
			}
			o.secret = nil
			if err := refresh(); err != nil || len(o.requests) != c.requests+1 {
				t.Errorf("the deleted Secret did not get a new key; the error is %v", err)
			}
		})
	}
}
