package console

import (
	"context"
	"errors"
	"net/http"
	"net/url"
	"strings"

	"golang.org/x/oauth2"
)

// Entra ID redeems the codes and refresh tokens of a single-page application only with an Origin
// header, and those of every other registration only without one.
const (
	entraWantsOrigin   = "AADSTS9002327"
	entraRefusesOrigin = "AADSTS9002326"
)

// redeem trades the page's code or refresh token for tokens.
func (f *flow) redeem(ctx context.Context, asked step) (*oauth2.Token, error) {
	singlePage := f.provider.CloudInstance != "" && f.ClientSecret == ""
	token, err := f.redeemOnce(ctx, asked, singlePage)
	var refused *oauth2.RetrieveError
	if errors.As(err, &refused) &&
		(strings.Contains(refused.ErrorDescription, entraWantsOrigin) || strings.Contains(refused.ErrorDescription, entraRefusesOrigin)) {
		return f.redeemOnce(ctx, asked, !singlePage)
	}
	return token, err
}

func (f *flow) redeemOnce(ctx context.Context, asked step, sendOrigin bool) (*oauth2.Token, error) {
	client := *f.client
	if page, err := url.Parse(f.RedirectURL); err == nil && sendOrigin {
		client.Transport = withOrigin{client.Transport, page.Scheme + "://" + page.Host}
	}
	ctx = context.WithValue(ctx, oauth2.HTTPClient, &client)
	if asked.RefreshToken != "" {
		return f.TokenSource(ctx, &oauth2.Token{RefreshToken: asked.RefreshToken}).Token()
	}
	return f.Exchange(ctx, asked.Code, oauth2.VerifierOption(asked.Verifier))
}

type withOrigin struct {
	next   http.RoundTripper
	origin string
}

func (t withOrigin) RoundTrip(r *http.Request) (*http.Response, error) {
	r = r.Clone(r.Context())
	r.Header.Set("Origin", t.origin)
	return t.next.RoundTrip(r)
}
