package console

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/cookiejar"
	"net/url"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"golang.org/x/oauth2"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/apiserver/pkg/apis/apiserver"
	apiserverv1 "k8s.io/apiserver/pkg/apis/apiserver/v1"
	"k8s.io/apiserver/plugin/pkg/authenticator/token/oidc"
	"sigs.k8s.io/yaml"

	testdirectory "tripod.dev/tripod/test/directory"
)

// requiredClaims is a configuration that works only with a provider that sends roles and email_verified.
const requiredClaims = `jwt:
- issuer:
    url: https://id.example.test
    audiences: [tripod]
  claimMappings:
    username: {expression: "'oidc:' + claims.sub"}
    groups: {expression: "dyn(claims.roles).map(r, 'oidc:' + string(r))"}
  claimValidationRules:
  - {expression: "claims.email_verified == true", message: the address must be verified}
`

// browser signs in to a console with one of the recipes in deploy/sign-in.
type browser struct {
	t        *testing.T
	provider *testdirectory.Directory
	recipe   string
	console  http.Handler
	flow     *flow
	client   *http.Client
}

func newBrowser(t *testing.T, file string, client testdirectory.Client, scopes ...string) *browser {
	b := &browser{t: t, provider: testdirectory.New(t)}
	client.ID, client.Redirects, client.Life = "tripod", []string{member + "/console/"}, time.Hour
	client.People, client.Unverified = map[string][]string{"ann": {"sre"}, "bob": nil, "eve": {"sre"}}, []string{"eve"}
	b.provider.Register(client)
	text, err := os.ReadFile("../../deploy/sign-in/" + file)
	if err != nil {
		t.Fatal(err)
	}
	b.recipe = string(text)
	path := write(t, b.configured(b.recipe))
	b.console = front(t, Config{AuthenticationConfigFile: path, Settings: Settings{Clients: []Client{{Issuer: b.provider.URL, Scopes: scopes}}}})
	all, _ := readDirectories(path, nil)
	if b.flow, err = all[0].flow(t.Context(), client.Redirects[0]); err != nil {
		t.Fatal(err)
	}
	b.client = all[0].transport()
	b.client.Jar, _ = cookiejar.New(nil)
	return b
}

// configured fills in what an administrator would.
func (b *browser) configured(recipe string) []byte {
	issuer := fmt.Sprintf("url: %s\n    certificateAuthority: %q", b.provider.URL, b.provider.CA)
	return []byte(regexp.MustCompile(`url: .*`).ReplaceAllLiteralString(strings.ReplaceAll(recipe, "CLIENT_ID", "tripod"), issuer))
}

// post returns the console's JSON response, whose field message has a refusal.
func (b *browser) post(path string, fields ...string) func(field string) string {
	request := map[string]string{"issuer": b.provider.URL, "state": "s", "verifier": "v"}
	for i := 0; i < len(fields); i += 2 {
		request[fields[i]] = fields[i+1]
	}
	body, _ := json.Marshal(request)
	var response map[string]any
	if err := json.Unmarshal(ask(b.console, "POST", "/console/"+path, string(body), "Content-Type", "application/json").Body.Bytes(), &response); err != nil {
		b.t.Fatal(err)
	}
	return func(field string) string { text, _ := response[field].(string); return text }
}

// visit submits a name to one of the provider's pages, and returns the query of the redirect, or nil.
func (b *browser) visit(address, name string) url.Values {
	response, err := b.client.PostForm(address, url.Values{"name": {name}})
	if err != nil {
		b.t.Fatal(err)
	}
	defer response.Body.Close()
	if text, _ := io.ReadAll(response.Body); response.StatusCode >= http.StatusBadRequest {
		b.t.Fatalf("the provider responds with %s: %s", response.Status, text)
	}
	if back, err := response.Location(); err == nil {
		return back.Query()
	}
	return nil
}

func (b *browser) code(name string) string {
	return b.visit(b.post("authorize")("address"), name).Get("code")
}

func (b *browser) signIn(name string) func(string) string {
	return b.post("token", "code", b.code(name))
}

// user returns the name and the groups that Kubernetes' authenticator reads from a token, or its error.
func (b *browser) user(recipe, token string) string {
	var written apiserverv1.AuthenticationConfiguration
	var config apiserver.AuthenticationConfiguration
	if err := cmp.Or(yaml.UnmarshalStrict(b.configured(recipe), &written),
		apiserverv1.Convert_v1_AuthenticationConfiguration_To_apiserver_AuthenticationConfiguration(&written, &config, nil)); err != nil {
		b.t.Fatal(err)
	}
	authenticator, err := oidc.New(b.t.Context(), oidc.Options{JWTAuthenticator: config.JWT[0], Client: b.client, SupportedSigningAlgs: []string{"ES256"}})
	if err == nil {
		err = wait.PollUntilContextTimeout(b.t.Context(), 5*time.Millisecond, time.Minute, true, func(context.Context) (bool, error) {
			return authenticator.HealthCheck() == nil, nil
		})
	}
	if err != nil {
		b.t.Fatal(err)
	}
	response, _, err := authenticator.AuthenticateToken(b.t.Context(), token)
	if err != nil {
		return err.Error()
	}
	return fmt.Sprint(response.User.GetName(), " ", response.User.GetGroups())
}

func (b *browser) want(what, got, want string) {
	b.t.Helper()
	if !strings.Contains(got, want) {
		b.t.Errorf("%s: got %q, want %q", what, got, want)
	}
}

func TestTheProvidersRefuseAGenericClient(t *testing.T) {
	entra := newBrowser(t, "entra-id.yaml", testdirectory.Client{Product: testdirectory.EntraID, SinglePage: true})
	_, err := entra.flow.Exchange(context.WithValue(t.Context(), oauth2.HTTPClient, entra.client), entra.code("ann"), oauth2.VerifierOption("v"))
	entra.want("a code without an Origin", fmt.Sprint(err), "AADSTS9002327")
	entra.want("a required email_verified", entra.user(requiredClaims, entra.signIn("ann")("token")), "no such key: email_verified")

	dex := newBrowser(t, "dex.yaml", testdirectory.Client{Product: testdirectory.Dex})
	dex.want("required roles", dex.user(requiredClaims, dex.signIn("ann")("token")), "no such key: roles")

	keycloak := newBrowser(t, "keycloak.yaml", testdirectory.Client{Product: testdirectory.Keycloak}, "email", "offline_access")
	keycloak.want("offline_access", keycloak.signIn("ann")("message"), "Offline tokens not allowed")
}

func TestEachRecipeSignsInRenewsAndSignsOut(t *testing.T) {
	for _, c := range []struct {
		file   string
		client testdirectory.Client
	}{
		{"keycloak.yaml", testdirectory.Client{Product: testdirectory.Keycloak}},
		{"entra-id.yaml", testdirectory.Client{Product: testdirectory.EntraID, SinglePage: true}},
		{"entra-id.yaml", testdirectory.Client{Product: testdirectory.EntraID}},
		{"dex.yaml", testdirectory.Client{Product: testdirectory.Dex}},
	} {
		t.Run(c.file, func(t *testing.T) {
			b := newBrowser(t, c.file, c.client)
			b.want("a user without groups", b.user(b.recipe, b.signIn("bob")("token")), "oidc:bob@example.test []")
			if c.client.Product != testdirectory.EntraID {
				b.want("an unverified address", b.user(b.recipe, b.signIn("eve")("token")), "has not verified")
			}
			renewed := b.post("token", "refreshToken", b.signIn("ann")("refreshToken"))("token")
			b.want("a renewed token", b.user(b.recipe, renewed), "oidc:ann@example.test [oidc:sre]")

			if hasSession := b.code("") != ""; hasSession == (c.client.Product == testdirectory.Dex) {
				t.Fatalf("the provider has a session: %t", hasSession)
			}
			if logout := b.post("logout", "idToken", renewed)("address"); logout != "" {
				b.visit(logout, "")
			}
			if b.code("") != "" {
				t.Error("the provider's session has outlived the sign-out")
			}
		})
	}
}
