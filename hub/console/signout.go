package console

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"

	"golang.org/x/oauth2"
)

// serveRevoke revokes a page's refresh token at the directory. It answers with revoked: false if
// the directory has no revocation endpoint. An ID token cannot be revoked; it expires.
func (s *signIn) serveRevoke(w http.ResponseWriter, r *http.Request) {
	asked, d, flow, err := s.begin(w, r)
	if err == nil && asked.RefreshToken == "" {
		err = refusal{http.StatusBadRequest, errors.New("send the refreshToken to revoke")}
	}
	if err != nil {
		fail(w, err)
		return
	}
	revoked, err := d.revoke(r.Context(), flow, asked.RefreshToken)
	if err != nil {
		fail(w, fmt.Errorf("revoke the token at the directory %s: %w", asked.Issuer, err))
		return
	}
	answer(w, map[string]bool{"revoked": revoked})
}

// revoke follows RFC 7009. The client authenticates as it does at the token endpoint.
func (d directory) revoke(ctx context.Context, flow *oauth2.Config, refreshToken string) (bool, error) {
	found, err := d.discover(ctx)
	if err != nil || !strings.HasPrefix(found.Revoke, "https://") {
		return false, err
	}
	form := url.Values{"token": {refreshToken}, "token_type_hint": {"refresh_token"}}
	if flow.ClientSecret == "" {
		form.Set("client_id", flow.ClientID)
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, found.Revoke, strings.NewReader(form.Encode()))
	if err != nil {
		return false, err
	}
	request.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	if flow.ClientSecret != "" {
		request.SetBasicAuth(url.QueryEscape(flow.ClientID), url.QueryEscape(flow.ClientSecret))
	}
	response, err := d.transport().Do(request)
	if err != nil {
		return false, err
	}
	defer func() { _ = response.Body.Close() }() // Only the status is needed.
	if response.StatusCode/100 != 2 {
		return false, fmt.Errorf("the directory answers %s", response.Status)
	}
	return true, nil
}
