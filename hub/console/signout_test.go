package console

import (
	"encoding/json"
	"encoding/pem"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"
)

// consoleOf returns a function that posts to a console whose directory has revoke as its
// revocation endpoint, or none if revoke is nil. An empty secret makes the console a public client.
func consoleOf(t *testing.T, secret string, revoke http.HandlerFunc) func(path, fields string) *httptest.ResponseRecorder {
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/revoke" {
			revoke(w, r)
			return
		}
		base := "https://" + r.Host
		found := discovery{Issuer: base, Authorize: base, Token: base}
		if revoke != nil {
			found.Revoke = base + "/revoke"
		}
		answer(w, found)
	}))
	t.Cleanup(server.Close)
	ca := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})
	config := Config{AuthenticationConfigFile: write(t,
		fmt.Appendf(nil, "jwt: [{issuer: {url: %q, audiences: [tripod], certificateAuthority: %q}}]", server.URL, ca))}
	if secret != "" {
		config.Settings.Clients = []Client{{Issuer: server.URL, SecretFile: write(t, []byte(secret))}}
	}
	h := front(t, config)
	return func(path, fields string) *httptest.ResponseRecorder {
		return ask(h, "POST", "/console/"+path, fmt.Sprintf(`{"issuer": %q, %s}`, server.URL, fields), "Content-Type", "application/json")
	}
}

func TestSignOutRevokesTheRefreshToken(t *testing.T) {
	public := func(w http.ResponseWriter, r *http.Request) {
		if r.PostFormValue("token") != "a&b" || r.PostFormValue("client_id") != "tripod" {
			w.WriteHeader(http.StatusBadRequest)
		}
	}
	confidential := func(w http.ResponseWriter, r *http.Request) {
		if id, secret, _ := r.BasicAuth(); r.PostFormValue("token") != "a&b" || id != "tripod" || secret != "s%3At" {
			w.WriteHeader(http.StatusUnauthorized)
		}
	}
	for name, c := range map[string]struct {
		secret string
		revoke http.HandlerFunc
		want   string
	}{
		"a public client":               {"", public, `"revoked":true`},
		"a client with a secret":        {"s:t", confidential, `"revoked":true`},
		"the directory refuses":         {"wrong", confidential, "401 Unauthorized"},
		"the directory has no endpoint": {"", nil, `"revoked":false`},
	} {
		if got := consoleOf(t, c.secret, c.revoke)("revoke", `"refreshToken": "a&b"`); !strings.Contains(got.Body.String(), c.want) {
			t.Errorf("%s: %d %s, want %s", name, got.Code, got.Body, c.want)
		}
	}
}

func TestTheSignInAfterASignOutAsksForCredentials(t *testing.T) {
	post := consoleOf(t, "", nil)
	for fields, want := range map[string]string{`"state": "s"`: "", `"state": "s", "reauthenticate": true`: "login"} {
		var begun struct{ Address string }
		if err := json.Unmarshal(post("authorize", fields).Body.Bytes(), &begun); err != nil {
			t.Fatal(err)
		}
		if address, err := url.Parse(begun.Address); err != nil || address.Query().Get("state") != "s" || address.Query().Get("prompt") != want {
			t.Errorf("with %s the person is sent to %q, want prompt=%q", fields, begun.Address, want)
		}
	}
}
