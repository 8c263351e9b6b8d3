package hook

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"unicode"

	"tripod.dev/tripod/failover"
	"tripod.dev/tripod/failover/internal/egress"
)

// most of an answer that is read.
const answerBytes = 4096

func (r *Runner) http(ctx context.Context, c failover.HookCall) (string, error) {
	h := c.Hook.HTTP
	headers := map[string]string{}
	for name, value := range h.Headers {
		headers[name] = value
	}
	method := h.Method
	if method == "" {
		method = http.MethodPost
	}
	return r.call(ctx, c, request{method: method, url: h.URL, secret: h.HeaderSecret, ca: h.CABundle, headers: headers})
}

// message posts a CloudEvent in binary mode: the attributes are headers.
func (r *Runner) message(ctx context.Context, c failover.HookCall) (string, error) {
	h := c.Hook.Message
	kind := h.Type
	if kind == "" {
		kind = "dev.tripod.recovery"
	}
	headers := map[string]string{"Ce-Specversion": "1.0", "Ce-Type": kind, "Ce-Id": c.Key,
		"Ce-Source": "/tripod/recoveryruns/" + c.Run.Name, "Ce-Subject": subject(c)}
	return r.call(ctx, c, request{method: http.MethodPost, url: h.URL, secret: h.HeaderSecret, ca: h.CABundle, headers: headers})
}

// subject of what happens: the application or, for a whole plan, its name.
func subject(c failover.HookCall) string {
	if c.Application.Name == "" {
		return c.Run.Spec.Plan
	}
	return c.Application.Namespace + "/" + c.Application.Name
}

type request struct {
	method, url, secret, ca string
	headers                 map[string]string
}

// call sends the account and takes an answer of 2xx as success. Redirects are not
// followed: they would carry the headers somewhere else.
func (r *Runner) call(ctx context.Context, c failover.HookCall, q request) (string, error) {
	body, err := json.Marshal(account(c))
	if err != nil {
		return "", fmt.Errorf("cannot encode the description of the run: %w", err)
	}
	req, err := http.NewRequestWithContext(ctx, q.method, q.url, bytes.NewReader(body))
	if err != nil {
		return "", fmt.Errorf("cannot make the request to %s: %w", q.url, err)
	}
	secret, err := r.headers(ctx, req.Header, q)
	if err != nil {
		return "", err
	}
	req.Header.Set("Content-Type", "application/json")
	req.Header.Set("Idempotency-Key", c.Key)
	config, err := Trust(q.ca)
	if err != nil {
		return "", err
	}
	req.Close = true // The transport serves only this request.
	transport := egress.New(config, r.dialer(c))
	defer transport.CloseIdleConnections()
	one := &http.Client{Transport: transport, CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}
	answer, err := one.Do(req)
	if err != nil {
		return "", fmt.Errorf("cannot call %s: %w", q.url, err)
	}
	defer func() { _ = answer.Body.Close() }()
	text, _ := io.ReadAll(io.LimitReader(answer.Body, answerBytes)) // what could be read is enough for a message
	if answer.StatusCode < 200 || answer.StatusCode > 299 {
		return "", fmt.Errorf("%s %s returned %s, expected 2xx: %s", q.method, q.url, answer.Status, excerpt(blanked(string(text), secret)))
	}
	return answer.Status, nil
}

// excerpt is the beginning of an error page, on one line.
func excerpt(page string) string {
	const longest = 200
	line := []rune(strings.Join(strings.FieldsFunc(page, func(r rune) bool { return r == ' ' || !unicode.IsPrint(r) }), " "))
	if len(line) > longest {
		return string(line[:longest]) + "…"
	}
	return cmp.Or(string(line), "no body")
}

// blanked is an answer without the values of a Secret, which a server may repeat, with their
// scheme ("Bearer") or without: the answer goes into the run, which every viewer reads.
func blanked(answer string, secret map[string]string) string {
	for _, value := range secret {
		if words := strings.Fields(value); len(words) > 0 {
			answer = strings.NewReplacer(value, "[secret]", words[len(words)-1], "[secret]").Replace(answer)
		}
	}
	return answer
}

// headers sets a request's headers, and returns those that come from its Secret.
func (r *Runner) headers(ctx context.Context, to http.Header, q request) (map[string]string, error) {
	for name, value := range q.headers {
		to.Set(name, value)
	}
	if q.secret == "" {
		return nil, nil
	}
	if r.cfg.Headers == nil {
		return nil, errors.New("this hub does not give hooks access to Secrets. Remove headerSecret from the hook")
	}
	secret, err := r.cfg.Headers(ctx, q.secret)
	if err != nil {
		return nil, fmt.Errorf("cannot read the hook's request headers from Secret %s (headerSecret): %w", q.secret, err)
	}
	for name, value := range secret {
		to.Set(name, value)
	}
	return secret, nil
}

// Trust is the system's authorities, or those of a bundle.
func Trust(bundle string) (*tls.Config, error) {
	config := &tls.Config{MinVersion: tls.VersionTLS12}
	if bundle == "" {
		return config, nil
	}
	config.RootCAs = x509.NewCertPool()
	if !config.RootCAs.AppendCertsFromPEM([]byte(bundle)) {
		return nil, errors.New("caBundle contains no PEM certificate. Set that field to the server's CA certificate in PEM format")
	}
	return config, nil
}
