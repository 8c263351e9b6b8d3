package console

import (
	"cmp"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"mime"
	"net/http"
	"slices"
	"strings"
	"time"

	"golang.org/x/oauth2"
	"golang.org/x/time/rate"

	"tripod.dev/tripod/hub/api/consoledoor"
)

// Anybody can make a member ask a directory, so how often and with how much is bounded.
const (
	signInsPerSecond, signInBurst = 20, 100
	signInBytes                   = 32 << 10
	signInWithin                  = 10 * time.Second
)

// signIn relays the authorization code flow with PKCE (RFC 7636), so that the page asks no host
// but the hub. It keeps nothing: state, verifier and tokens are the page's, and any member can go
// on with a sign-in. The API server alone judges the token.
type signIn struct {
	file    string
	clients []Client
	limit   *rate.Limiter
}

func newSignIn(file string, clients []Client) *signIn {
	return &signIn{file: file, clients: clients, limit: rate.NewLimiter(signInsPerSecond, signInBurst)}
}

// step is a page's request: State and Verifier to begin, Code and Verifier to finish, or RefreshToken.
type step struct {
	Issuer       string `json:"issuer"`
	State        string `json:"state"`
	Verifier     string `json:"verifier"`
	Code         string `json:"code"`
	RefreshToken string `json:"refreshToken"`
	// IDToken names the session to end at a sign-out.
	IDToken string `json:"idToken"`
	// Reauthenticate makes the directory ask for credentials even if the browser has a session there.
	Reauthenticate bool `json:"reauthenticate"`
}

// nonce binds the ID token to the verifier, which only the page knows. So a stolen code is worthless
// also with a directory that passes over PKCE, although a member adds the client's secret for anybody.
func (s step) nonce() string { return oauth2.S256ChallengeFromVerifier("nonce " + s.Verifier) }

// answeredBy is false for an ID token with the nonce of another sign-in. The token has come straight
// from the directory, so its signature is left to the API server.
func (s step) answeredBy(token string) bool {
	_, rest, _ := strings.Cut(token, ".")
	encoded, _, _ := strings.Cut(rest, ".")
	text, _ := base64.RawURLEncoding.DecodeString(encoded) // what is not base64 is not JSON either
	var claims struct {
		Nonce string `json:"nonce"`
	}
	return json.Unmarshal(text, &claims) == nil && (claims.Nonce == "" || claims.Nonce == s.nonce())
}

func (s *signIn) serveIssuers(w http.ResponseWriter, _ *http.Request) {
	all, err := readDirectories(s.file, s.clients)
	if err != nil {
		fail(w, err)
		return
	}
	issuers := []string{}
	for _, d := range all {
		issuers = append(issuers, d.issuer.URL)
	}
	answer(w, issuers)
}

// serveAuthorize answers with the directory's page for the person.
func (s *signIn) serveAuthorize(w http.ResponseWriter, r *http.Request) {
	asked, flow, err := s.begin(w, r)
	if err != nil {
		fail(w, err)
		return
	}
	options := []oauth2.AuthCodeOption{oauth2.S256ChallengeOption(asked.Verifier), oauth2.SetAuthURLParam("nonce", asked.nonce())}
	if asked.Reauthenticate {
		options = append(options, oauth2.SetAuthURLParam("prompt", "login"))
	}
	answer(w, map[string]string{"address": flow.AuthCodeURL(asked.State, options...)})
}

// serveToken trades a code or a refresh token for an ID token.
func (s *signIn) serveToken(w http.ResponseWriter, r *http.Request) {
	asked, flow, err := s.begin(w, r)
	if err != nil {
		fail(w, err)
		return
	}
	token, err := flow.redeem(r.Context(), asked)
	var refused *oauth2.RetrieveError
	switch {
	case errors.As(err, &refused) && refused.ErrorCode != "":
		fail(w, refusal{http.StatusForbidden,
			fmt.Errorf("the identity provider %s refused the sign-in: %s", asked.Issuer, cmp.Or(refused.ErrorDescription, refused.ErrorCode))})
	case err != nil:
		fail(w, fmt.Errorf("cannot query the identity provider %s: %w", asked.Issuer, err))
	case token.Extra("id_token") == nil:
		fail(w, refusal{http.StatusForbidden,
			fmt.Errorf("the sign-in failed, because the identity provider %s returned no ID token. Allow client %s to request the scope \"openid\"",
				asked.Issuer, flow.ClientID)})
	case asked.RefreshToken == "" && !asked.answeredBy(fmt.Sprint(token.Extra("id_token"))):
		fail(w, refusal{http.StatusForbidden, errors.New("the sign-in failed, because the identity provider's authorization code belongs to another " +
			"sign-in attempt. Sign in again")})
	default:
		answer(w, map[string]any{"token": token.Extra("id_token"), "refreshToken": token.RefreshToken})
	}
}

func (s *signIn) begin(w http.ResponseWriter, r *http.Request) (asked step, _ *flow, err error) {
	// A browser sends this type to another origin only after a preflight, which only members' pages pass.
	if media, _, _ := mime.ParseMediaType(r.Header.Get("Content-Type")); media != "application/json" {
		return asked, nil, refusal{http.StatusUnsupportedMediaType, errors.New("the request must have Content-Type: application/json")}
	}
	connection := http.NewResponseController(w)
	_ = connection.SetReadDeadline(time.Now().Add(signInWithin)) // every connection of the API server can
	if err := json.NewDecoder(http.MaxBytesReader(w, r.Body, signInBytes)).Decode(&asked); err != nil {
		return asked, nil, refusal{http.StatusBadRequest, fmt.Errorf("the request body must be JSON of at most %d bytes and arrive within %v: %w",
			signInBytes, signInWithin, err)}
	}
	_ = connection.SetReadDeadline(time.Time{})
	if !s.limit.Allow() {
		return asked, nil, refusal{http.StatusTooManyRequests, errors.New("too many concurrent sign-ins on this hub member. Try again in a second")}
	}
	all, err := readDirectories(s.file, s.clients)
	if err != nil {
		return asked, nil, err
	}
	i := slices.IndexFunc(all, func(d directory) bool { return d.issuer.URL == asked.Issuer })
	if i < 0 {
		return asked, nil, refusal{http.StatusBadRequest, fmt.Errorf("the hub does not know the identity provider %q. "+
			"Choose another provider, or have an administrator add this issuer to the hub's AuthenticationConfiguration", asked.Issuer)}
	}
	// The directory compares this address with those that the client has registered.
	flow, err := all[i].flow(r.Context(), "https://"+r.Host+consoledoor.Root)
	return asked, flow, err
}
