package console

import (
	"encoding/base64"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	testdirectory "tripod.dev/tripod/test/directory"
)

const member = "https://hub-a.example.test:6443"

func front(t *testing.T, config Config) http.Handler {
	t.Helper()
	config.Addresses = func() []string { return []string{"hub-a.example.test", "Hub-B.example.test"} }
	c, err := New(config)
	if err != nil {
		t.Fatal(err)
	}
	return c.Front(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusTeapot) }))
}

func ask(h http.Handler, method, path, body string, headers ...string) *httptest.ResponseRecorder {
	request, answer := httptest.NewRequest(method, member+path, strings.NewReader(body)), httptest.NewRecorder()
	for i := 0; i < len(headers); i += 2 {
		request.Header.Set(headers[i], headers[i+1])
	}
	h.ServeHTTP(answer, request)
	return answer
}

func write(t *testing.T, content []byte) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "file.yaml")
	if err := os.WriteFile(path, content, 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func TestThePageMayReachOnlyTheHub(t *testing.T) {
	h := front(t, Config{})
	answer := ask(h, "GET", "/console/", "")
	policy := answer.Header().Get("Content-Security-Policy")
	for _, want := range []string{"default-src 'none'", "script-src 'self';", "frame-ancestors 'none'", "require-trusted-types-for 'script'",
		"connect-src 'self' " + member + " wss://hub-a.example.test:6443 https://hub-b.example.test:6443 wss://hub-b.example.test:6443;"} {
		if !strings.Contains(policy, want) || strings.Contains(policy, "unsafe") {
			t.Errorf("the policy is %q, want %q and nothing unsafe", policy, want)
		}
	}
	if answer.Body.String() == ask(h, "GET", "/console/", "").Body.String() {
		t.Error("two pages have the same nonce")
	}
	script := ask(h, "GET", "/console/console.js", "", "Accept-Encoding", "gzip")
	if again := ask(h, "GET", "/console/console.js", "", "If-None-Match", script.Header().Get("ETag")); script.Code != 200 || again.Code != 304 {
		t.Errorf("the script is answered with %d and then %d, want 200 and 304", script.Code, again.Code)
	}
	for path, want := range map[string]int{"/console/index.html": 404, "/console/a/b": 404, "/consoles": http.StatusTeapot, "/api": http.StatusTeapot} {
		if got := ask(h, "GET", path, "").Code; got != want {
			t.Errorf("%s: %d, want %d", path, got, want)
		}
	}
}

func TestOnlyPagesOfMembersMayReadAnswers(t *testing.T) {
	h := front(t, Config{})
	for origin, shared := range map[string]bool{"https://hub-b.example.test:6443": true, "https://hub-b.example.test": false,
		"http://hub-b.example.test:6443": false, "null": false} {
		answer := ask(h, "OPTIONS", "/api", "", "Origin", origin, "Access-Control-Request-Method", "PATCH")
		header := answer.Header()
		if (header.Get("Access-Control-Allow-Origin") == origin) != shared || (answer.Code == 204) != shared || header.Get("Access-Control-Allow-Credentials") != "" {
			t.Errorf("%s: %d with %v", origin, answer.Code, header)
		}
	}
}

func TestASignInTakesThePagesVerifier(t *testing.T) {
	people := testdirectory.New(t)
	people.Register(testdirectory.Client{ID: "tripod", Redirects: []string{member + "/console/"}, People: map[string][]string{"ann": nil}, Life: time.Hour})
	file := write(t, people.Authentication("tripod"))
	h := front(t, Config{AuthenticationConfigFile: file})
	post := func(path, fields string, code int) (answer map[string]any) {
		t.Helper()
		got := ask(h, "POST", "/console/"+path, fmt.Sprintf(`{"issuer": %q, %s}`, people.URL, fields), "Content-Type", "application/json")
		if err := json.Unmarshal(got.Body.Bytes(), &answer); err != nil || got.Code != code {
			t.Fatalf("%s with %.80s: %d %s, want %d", path, fields, got.Code, got.Body, code)
		}
		return answer
	}
	newCode := func() string {
		t.Helper()
		all, _ := readDirectories(file, nil)
		back, err := all[0].transport().PostForm(post("authorize", `"state": "s", "verifier": "right"`, 200)["address"].(string), url.Values{"name": {"ann"}})
		if err != nil {
			t.Fatal(err)
		}
		defer back.Body.Close()
		page, err := back.Location()
		if err != nil {
			t.Fatalf("the directory answers %s", back.Status)
		}
		return fmt.Sprintf(`"code": %q`, page.Query().Get("code"))
	}
	post("token", newCode()+`, "verifier": "wrong"`, 403)
	first := post("token", newCode()+`, "verifier": "right"`, 200)
	if renewed := post("token", fmt.Sprintf(`"refreshToken": %q`, first["refreshToken"]), 200); first["token"] == nil || renewed["token"] == first["token"] {
		t.Errorf("the tokens are %v and %v, want two", first, renewed)
	}
	post("authorize", `"issuer": "`+people.URL+`/not-configured"`, 400)
	post("token", `"code": "`+strings.Repeat("x", signInBytes)+`"`, 400)
}

func TestAStolenCodeIsWorthlessAlsoWhereTheDirectoryPassesOverPKCE(t *testing.T) {
	var nonce atomic.Value
	careless := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		claims := base64.RawURLEncoding.EncodeToString(fmt.Appendf(nil, `{"nonce": %q}`, nonce.Load()))
		w.Header().Set("Content-Type", "application/json")
		fmt.Fprintf(w, `{"issuer": %[1]q, "authorization_endpoint": %[1]q, "token_endpoint": %[1]q, "access_token": "a", "id_token": "e30.%s.c2ln"}`,
			"https://"+r.Host, claims)
	}))
	defer careless.Close()
	ca := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: careless.Certificate().Raw})
	h := front(t, Config{AuthenticationConfigFile: write(t,
		fmt.Appendf(nil, "jwt: [{issuer: {url: %q, audiences: [tripod], certificateAuthority: %q}}]", careless.URL, ca))})
	post := func(path, verifier, contentType string) *httptest.ResponseRecorder {
		return ask(h, "POST", "/console/"+path, fmt.Sprintf(`{"issuer": %q, "code": "anns", "verifier": %q}`, careless.URL, verifier), "Content-Type", contentType)
	}
	var begun struct{ Address string }
	_ = json.Unmarshal(post("authorize", "anns", "application/json").Body.Bytes(), &begun)
	address, _ := url.Parse(begun.Address)
	nonce.Store(address.Query().Get("nonce"))
	for verifier, want := range map[string]int{"anns": 200, "the thief's": 403, address.Query().Get("code_challenge"): 403} {
		if got := post("token", verifier, "application/json"); got.Code != want {
			t.Errorf("with the verifier %q: %d %s, want %d", verifier, got.Code, got.Body, want)
		}
	}
	if got := post("token", "anns", "text/plain").Code; got != http.StatusUnsupportedMediaType {
		t.Errorf("what any page can send without a preflight is answered with %d", got)
	}
}

func TestLevelsOfOnesOwn(t *testing.T) {
	own := write(t, []byte("\uFEFFstandards:\r\n- {name: 本行标准, levels: [{name: A, rtoSeconds: 5}]}\r\n"))
	want := `{"standards":[{"name":"本行标准","levels":[{"name":"A","rtoSeconds":5}]}]}`
	if got := ask(front(t, Config{Settings: Settings{RecoveryLevelsFile: own}}), "GET", "/console/levels", "").Body.String(); strings.TrimSpace(got) != want {
		t.Errorf("got %s, want %s", got, want)
	}
	for text, cause := range map[string]string{"standards: [{name: x, levels: [{name: A, rto: 5}]}]": "rto",
		"standards: []": "no standards", "standards: [{name: x}]": "levels"} {
		if _, err := readLevels(write(t, []byte(text))); err == nil || !strings.Contains(err.Error(), cause) {
			t.Errorf("%s: %v, want an error that names %q", text, err, cause)
		}
	}
}
