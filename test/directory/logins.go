package directory

import (
	"crypto/rand"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"
	"time"
)

// Client is a public client of the authorization code flow with PKCE.
type Client struct {
	ID        string
	Redirects []string
	// People are the groups of each name that may sign in. Nobody has a password.
	People map[string][]string
	// Life is that of an ID token.
	Life    time.Duration
	Product Product
	// SinglePage is true if the client is registered with Entra ID as a single-page application.
	SinglePage bool
	// Unverified are the users whose email address is not verified.
	Unverified []string
}

type logins struct {
	mu     sync.Mutex
	client Client
	// grants are by code and by refresh token. Each counts once.
	grants map[string]grant
	// sessions are the names of signed-in users, by the value of their cookie.
	sessions map[string]string
}

const sessionCookie = "directory-session"

// grant has a challenge and a redirect while it is a code's.
type grant struct{ name, scope, challenge, redirect string }

// Register replaces the directory's one client, and takes back what was granted before.
func (d *Directory) Register(client Client) {
	d.logins.mu.Lock()
	defer d.logins.mu.Unlock()
	d.logins.client, d.logins.grants, d.logins.sessions = client, map[string]grant{}, map[string]string{}
}

// Authentication is a configuration of the hub that believes the client's tokens, with the prefix oidc:.
func (d *Directory) Authentication(client string) []byte {
	return fmt.Appendf(nil, `apiVersion: apiserver.config.k8s.io/v1
kind: AuthenticationConfiguration
jwt:
- issuer: {url: %q, audiences: [%q], certificateAuthority: %q}
  claimMappings:
    username: {claim: sub, prefix: "oidc:"}
    groups: {claim: groups, prefix: "oidc:"}
`, d.URL, client, d.CA)
}

const loginPage = `<!doctype html><html lang="en"><title>Directory</title><link rel="icon" href="data:,">
<form method="post"><label>Name <input name="name"></label> <button>Sign in</button></form>`

func (d *Directory) authorize(w http.ResponseWriter, r *http.Request) {
	asked, name := r.URL.Query(), r.PostFormValue("name")
	d.logins.mu.Lock()
	defer d.logins.mu.Unlock()
	client, back := d.logins.client, url.Values{"state": {asked.Get("state")}, "iss": {d.URL}}
	if session, err := r.Cookie(sessionCookie); err == nil && name == "" && asked.Get("prompt") != "login" {
		name = d.logins.sessions[session.Value]
	}
	switch _, known := client.People[name]; {
	case asked.Get("client_id") != client.ID || !slices.Contains(client.Redirects, asked.Get("redirect_uri")) ||
		asked.Get("response_type") != "code" || asked.Get("code_challenge_method") != "S256":
		http.Error(w, "this is no request of the registered client", http.StatusBadRequest)
		return
	case name == "":
		w.Header().Set("Content-Type", "text/html; charset=utf-8")
		_, _ = fmt.Fprint(w, loginPage)
		return
	case known:
		back.Set("code", rand.Text())
		d.logins.grants[back.Get("code")] = grant{name, asked.Get("scope"), asked.Get("code_challenge"), asked.Get("redirect_uri")}
		if session := rand.Text(); client.Product != Dex {
			d.logins.sessions[session] = name
			http.SetCookie(w, &http.Cookie{Name: sessionCookie, Value: session, Path: "/", Secure: true, HttpOnly: true})
		}
	default:
		back.Set("error", "access_denied")
		back.Set("error_description", "the directory does not know "+name)
	}
	http.Redirect(w, r, asked.Get("redirect_uri")+"?"+back.Encode(), http.StatusSeeOther)
}

// logout follows OpenID Connect RP-Initiated Logout 1.0.
func (d *Directory) logout(w http.ResponseWriter, r *http.Request) {
	d.logins.mu.Lock()
	defer d.logins.mu.Unlock()
	back := r.FormValue("post_logout_redirect_uri")
	if r.FormValue("id_token_hint") == "" || !slices.Contains(d.logins.client.Redirects, back) {
		http.Error(w, "this is no request of the registered client", http.StatusBadRequest)
		return
	}
	if session, err := r.Cookie(sessionCookie); err == nil {
		delete(d.logins.sessions, session.Value)
	}
	http.Redirect(w, r, back, http.StatusSeeOther)
}

func (d *Directory) trade(w http.ResponseWriter, r *http.Request) {
	shown, proof := r.PostFormValue("refresh_token"), grant{}
	if r.PostFormValue("grant_type") == "authorization_code" {
		digest := sha256.Sum256([]byte(r.PostFormValue("code_verifier")))
		shown, proof = r.PostFormValue("code"), grant{challenge: encode(digest[:]), redirect: r.PostFormValue("redirect_uri")}
	}
	d.logins.mu.Lock()
	defer d.logins.mu.Unlock()
	client := d.logins.client
	granted, found := d.logins.grants[shown]
	scopes := strings.Fields(granted.scope)
	if code, description := client.refusal(r, scopes); code != "" {
		w.WriteHeader(http.StatusBadRequest)
		_ = json.NewEncoder(w).Encode(map[string]string{"error": code, "error_description": description})
		return
	}
	delete(d.logins.grants, shown)
	if proof.name, proof.scope = granted.name, granted.scope; !found || granted != proof || r.PostFormValue("client_id") != client.ID {
		w.WriteHeader(http.StatusBadRequest)
		_, _ = fmt.Fprint(w, `{"error":"invalid_grant"}`)
		return
	}
	claims := client.claims(granted.name, scopes)
	claims["iss"], claims["aud"], claims["exp"] = d.URL, client.ID, time.Now().Add(client.Life).Unix()
	token, err := d.sign(claims)
	if err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
		return
	}
	tokens := map[string]string{"access_token": "unused", "token_type": "Bearer", "id_token": token}
	if refresh := rand.Text(); client.Product == Keycloak || slices.Contains(scopes, "offline_access") {
		tokens["refresh_token"], d.logins.grants[refresh] = refresh, grant{name: granted.name, scope: granted.scope}
	}
	_ = json.NewEncoder(w).Encode(tokens)
}
