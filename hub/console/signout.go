package console

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"
)

// serveRevoke revokes a page's refresh token at the directory. It answers with revoked: false if
// the directory has no revocation endpoint. An ID token cannot be revoked; it expires.
func (s *signIn) serveRevoke(w http.ResponseWriter, r *http.Request) {
	asked, flow, err := s.begin(w, r)
	if err == nil && asked.RefreshToken == "" {
		err = refusal{http.StatusBadRequest, errors.New("the sign-out request must include the refreshToken to revoke")}
	}
	if err != nil {
		fail(w, err)
		return
	}
	revoked, err := flow.revoke(r.Context(), asked.RefreshToken)
	if err != nil {
		fail(w, fmt.Errorf("cannot revoke the token at the identity provider %s: %w", asked.Issuer, err))
		return
	}
	answer(w, map[string]bool{"revoked": revoked})
}

// serveLogout answers with the provider's page that ends the browser's session there. The address
// is empty if the provider has no such page.
func (s *signIn) serveLogout(w http.ResponseWriter, r *http.Request) {
	asked, flow, err := s.begin(w, r)
	if err != nil {
		fail(w, err)
		return
	}
	page, err := url.Parse(flow.provider.EndSession)
	if err != nil || page.Scheme != "https" {
		answer(w, map[string]string{"address": ""})
		return
	}
	query := page.Query()
	query.Set("id_token_hint", asked.IDToken)
	query.Set("client_id", flow.ClientID)
	query.Set("post_logout_redirect_uri", flow.RedirectURL)
	page.RawQuery = query.Encode()
	answer(w, map[string]string{"address": page.String()})
}

// revoke follows RFC 7009. The client authenticates as it does at the token endpoint.
func (f *flow) revoke(ctx context.Context, refreshToken string) (bool, error) {
	if !strings.HasPrefix(f.provider.Revoke, "https://") {
		return false, nil
	}
	form := url.Values{"token": {refreshToken}, "token_type_hint": {"refresh_token"}}
	if f.ClientSecret == "" {
		form.Set("client_id", f.ClientID)
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, f.provider.Revoke, strings.NewReader(form.Encode()))
	if err != nil {
		return false, err
	}
	request.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	if f.ClientSecret != "" {
		request.SetBasicAuth(url.QueryEscape(f.ClientID), url.QueryEscape(f.ClientSecret))
	}
	response, err := f.client.Do(request)
	if err != nil {
		return false, err
	}
	defer func() { _ = response.Body.Close() }() // Only the status is needed.
	if response.StatusCode/100 != 2 {
		return false, fmt.Errorf("the identity provider returned %s", response.Status)
	}
	return true, nil
}
