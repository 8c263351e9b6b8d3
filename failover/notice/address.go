package notice

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"strings"
	"time"

	webhooks "github.com/standard-webhooks/standard-webhooks/libraries/go"
	corev1 "k8s.io/api/core/v1"

	"tripod.dev/tripod/failover/hook"
	"tripod.dev/tripod/failover/internal/egress"
)

const (
	answerWithin = 10 * time.Second
	// shortestKey is 24 bytes in base64, as Standard Webhooks asks.
	shortestKey = 32
)

// address is a Secret that was read.
type address struct {
	url, authorization string
	signer             *webhooks.Webhook
	client             *http.Client
	// fault says why nothing can be sent.
	fault error
}

func readAddress(secret *corev1.Secret, dialer *net.Dialer) *address {
	value := func(key string) string {
		return strings.TrimSpace(strings.TrimPrefix(string(secret.Data[key]), "\uFEFF"))
	}
	a := &address{url: value("url"), authorization: value("authorization")}
	trusted, err := hook.Trust(value("caBundle"))
	faults := []error{err}
	a.client = &http.Client{Timeout: answerWithin, Transport: egress.New(trusted, dialer),
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}
	if server, err := url.Parse(a.url); err != nil || server.Host == "" || server.Scheme != "https" && server.Scheme != "http" {
		faults = append(faults, errors.New("the webhook's url is not valid. Write it as https://HOST/PATH or http://HOST/PATH, in UTF-8"))
	}
	if a.signer, err = webhooks.NewWebhook(value("key")); err != nil || len(strings.TrimPrefix(value("key"), "whsec_")) < shortestKey {
		faults = append(faults, errors.New(
			"the webhook's signing key must be at least 24 bytes, encoded in base64 as UTF-8 text. Generate a key with `head -c 32 /dev/urandom | base64`"))
	}
	if err := errors.Join(faults...); err != nil {
		a.fault = fmt.Errorf("the Secret %s/%s is invalid: %w", secret.Namespace, secret.Name, err)
	}
	return a
}

// send posts an event in structured mode, so that the signature covers its attributes. No error
// has the URL, which for many a chat is the password.
func (a *address) send(ctx context.Context, e event) error {
	if a.fault != nil {
		return a.fault
	}
	now := time.Now()
	body, err1 := json.Marshal(e)
	signature, err2 := a.signer.Sign(e.ID, now, body)
	request, err3 := http.NewRequestWithContext(ctx, http.MethodPost, a.url, bytes.NewReader(body))
	if err := errors.Join(err1, err2, err3); err != nil {
		return err
	}
	request.Header = http.Header{"Content-Type": {"application/cloudevents+json"},
		"Webhook-Id": {e.ID}, "Webhook-Timestamp": {fmt.Sprint(now.Unix())}, "Webhook-Signature": {signature}}
	if a.authorization != "" {
		request.Header.Set("Authorization", a.authorization)
	}
	answer, err := a.client.Do(request)
	if err != nil {
		return fmt.Errorf("the webhook gave no answer: %w", errors.Unwrap(err))
	}
	defer func() { _ = answer.Body.Close() }()
	if answer.StatusCode/100 != 2 {
		return fmt.Errorf("the webhook receiver returned HTTP status %d, expected 2xx", answer.StatusCode)
	}
	return nil
}
