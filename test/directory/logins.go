package directory

import (
	"crypto/rand"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"slices"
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
	Life time.Duration
}

type logins struct {
	mu     sync.Mutex
	client Client
	// grants are by code and by refresh token. Each counts once.
	grants map[string]grant
}

// grant has a challenge and a redirect while it is a code's.
type grant struct{ name, challenge, redirect string }

// Register replaces the directory's one client, and takes back what was granted before.
func (d *Directory) Register(client Client) {
	d.logins.mu.Lock()
	defer d.logins.mu.Unlock()
	d.logins.client, d.logins.grants = client, map[string]grant{}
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
	switch _, known := client.People[name]; {
	case asked.Get("client_id") != client.ID || !slices.Contains(client.Redirects, asked.Get("redirect_uri")) ||
		asked.Get("response_type") != "code" || asked.Get("code_challenge_method") != "S256":
		http.Error(w, "this is no request of the registered client", http.StatusBadRequest)
		return
	case r.Method == http.MethodGet:
		w.Header().Set("Content-Type", "text/html; charset=utf-8")
		_, _ = fmt.Fprint(w, loginPage)
		return
	case known:
		back.Set("code", rand.Text())
		d.logins.grants[back.Get("code")] = grant{name, asked.Get("code_challenge"), asked.Get("redirect_uri")}
	default:
		back.Set("error", "access_denied")
		back.Set("error_description", "the directory does not know "+name)
	}
	http.Redirect(w, r, asked.Get("redirect_uri")+"?"+back.Encode(), http.StatusSeeOther)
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
	delete(d.logins.grants, shown)
	if proof.name = granted.name; !found || granted != proof || r.PostFormValue("client_id") != client.ID {
		w.WriteHeader(http.StatusBadRequest)
		_, _ = fmt.Fprint(w, `{"error":"invalid_grant"}`)
		return
	}
	token, err := d.sign(map[string]any{"iss": d.URL, "aud": client.ID, "sub": granted.name, "groups": client.People[granted.name], "exp": time.Now().Add(client.Life).Unix()})
	if err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
		return
	}
	refresh := rand.Text()
	d.logins.grants[refresh] = grant{name: granted.name}
	_ = json.NewEncoder(w).Encode(map[string]string{"access_token": "unused", "token_type": "Bearer", "id_token": token, "refresh_token": refresh})
}
