package console

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"time"

	"golang.org/x/oauth2"
	apiserverv1 "k8s.io/apiserver/pkg/apis/apiserver/v1"
	"sigs.k8s.io/yaml"

	"tripod.dev/tripod/hub/api/textfile"
)

// directoryWithin bounds one request to a directory.
const directoryWithin = 10 * time.Second

// directory is an issuer of the AuthenticationConfiguration, with the console's registration there.
type directory struct {
	issuer apiserverv1.Issuer
	client Client
}

// readDirectories reads the file anew, as the API server does when the file changes.
func readDirectories(path string, clients []Client) ([]directory, error) {
	if path == "" {
		return nil, nil
	}
	var config apiserverv1.AuthenticationConfiguration
	text, err := textfile.Read(path)
	if err == nil {
		err = yaml.Unmarshal(text, &config)
	}
	if err != nil { // the cause may quote the file, and anybody may ask
		return nil, errors.New("sign-in is unavailable, because this hub member cannot read its authenticationConfigFile. " +
			"See the hub member's log for the cause")
	}
	var all []directory
	for _, jwt := range config.JWT {
		d := directory{issuer: jwt.Issuer}
		if i := slices.IndexFunc(clients, func(c Client) bool { return c.Issuer == jwt.Issuer.URL }); i >= 0 {
			d.client = clients[i]
		}
		d.client.ID = cmp.Or(d.client.ID, cmp.Or(jwt.Issuer.Audiences...))
		all = append(all, d)
	}
	return all, nil
}

// discovery is what a directory says of itself (OpenID Connect Discovery 1.0, section 3).
type discovery struct {
	Issuer    string   `json:"issuer"`
	Authorize string   `json:"authorization_endpoint"`
	Token     string   `json:"token_endpoint"`
	Revoke    string   `json:"revocation_endpoint"` // RFC 8414
	Scopes    []string `json:"scopes_supported"`
	// EndSession is from OpenID Connect RP-Initiated Logout 1.0.
	EndSession string `json:"end_session_endpoint"`
	// CloudInstance is set only by Entra ID.
	CloudInstance string `json:"cloud_instance_name"`
}

// defaultScopes are those that the provider offers. Keycloak refuses the whole sign-in to a user
// who may not have offline_access, and issues a refresh token without that scope.
func (found discovery) defaultScopes() []string {
	keycloak := strings.HasSuffix(found.Token, "/protocol/openid-connect/token")
	return slices.DeleteFunc([]string{"email", "profile", "groups", "offline_access"}, func(scope string) bool {
		return !slices.Contains(found.Scopes, scope) || keycloak && scope == "offline_access"
	})
}

// flow is an authorization code flow at one provider.
type flow struct {
	*oauth2.Config
	provider discovery
	client   *http.Client
}

// transport trusts what the API server trusts of this directory, and follows no redirection.
func (d directory) transport() *http.Client {
	secure := &tls.Config{MinVersion: tls.VersionTLS12}
	if d.issuer.CertificateAuthority != "" {
		secure.RootCAs = x509.NewCertPool()
		secure.RootCAs.AppendCertsFromPEM([]byte(d.issuer.CertificateAuthority))
	}
	return &http.Client{
		Timeout:       directoryWithin,
		Transport:     &http.Transport{Proxy: http.ProxyFromEnvironment, TLSClientConfig: secure, DisableKeepAlives: true},
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
}

func (d directory) discover(ctx context.Context) (found discovery, err error) {
	address := strings.TrimSuffix(d.issuer.URL, "/") + "/.well-known/openid-configuration"
	if d.issuer.DiscoveryURL != nil {
		address = cmp.Or(*d.issuer.DiscoveryURL, address)
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, address, nil)
	if err != nil {
		return found, err
	}
	response, err := d.transport().Do(request)
	if err != nil {
		return found, err
	}
	defer func() { _ = response.Body.Close() }() // it was read only
	switch err := json.NewDecoder(io.LimitReader(response.Body, 1<<20)).Decode(&found); {
	case response.StatusCode != http.StatusOK || err != nil:
		return found, fmt.Errorf("%s returned %s instead of an OpenID configuration. Check the issuer URL", address, response.Status)
	case found.Issuer != d.issuer.URL:
		return found, fmt.Errorf("the OpenID configuration at %s names another issuer, %q. Correct the issuer URL in the hub's AuthenticationConfiguration",
			address, found.Issuer)
	case !strings.HasPrefix(found.Authorize, "https://") || !strings.HasPrefix(found.Token, "https://"):
		return found, errors.New("its OpenID configuration must have HTTPS URLs in authorization_endpoint and token_endpoint")
	}
	return found, nil
}

// flow is the authorization code flow that ends at the page returnTo.
func (d directory) flow(ctx context.Context, returnTo string) (*flow, error) {
	found, err := d.discover(ctx)
	if err != nil {
		return nil, fmt.Errorf("cannot use the identity provider %s: %w", d.issuer.URL, err)
	}
	scopes := d.client.Scopes
	if scopes == nil {
		scopes = found.defaultScopes()
	}
	config := &oauth2.Config{
		ClientID: d.client.ID, RedirectURL: returnTo, Scopes: append([]string{"openid"}, scopes...),
		Endpoint: oauth2.Endpoint{AuthURL: found.Authorize, TokenURL: found.Token, AuthStyle: oauth2.AuthStyleInParams},
	}
	if d.client.SecretFile != "" {
		secret, err := textfile.Read(d.client.SecretFile)
		if err != nil {
			return nil, fmt.Errorf("cannot read the console's secret for %s: %w", d.issuer.URL, err)
		}
		config.ClientSecret, config.Endpoint.AuthStyle = strings.TrimSpace(string(secret)), oauth2.AuthStyleInHeader
	}
	return &flow{config, found, d.transport()}, nil
}
