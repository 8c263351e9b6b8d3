package directory

import (
	"net/http"
	"slices"
)

// Product makes the directory differ from a plain OIDC provider as a real one does, according to
// that product's documentation and the errors that its users have reported.
type Product string

// Products.
const (
	Plain    Product = ""
	Keycloak Product = "Keycloak"
	EntraID  Product = "Entra ID"
	Dex      Product = "Dex"
)

const keycloakPrefix = "/protocol/openid-connect"

func (p Product) discovery(issuer string) map[string]any {
	base := issuer
	if p == Keycloak {
		base += keycloakPrefix
	}
	found := map[string]any{"issuer": issuer, "jwks_uri": issuer + "/keys", "authorization_endpoint": base + "/authorize", "token_endpoint": base + "/token",
		"end_session_endpoint": base + "/logout", "scopes_supported": []string{"openid", "email", "profile", "offline_access"},
		"id_token_signing_alg_values_supported": []string{"ES256"}, "response_types_supported": []string{"code", "id_token"},
		"subject_types_supported": []string{"public"}}
	switch p {
	case EntraID:
		found["cloud_instance_name"] = "microsoftonline.com"
	case Dex: // It keeps no session of its own.
		found["scopes_supported"] = []string{"openid", "email", "groups", "profile", "offline_access"}
		delete(found, "end_session_endpoint")
	}
	return found
}

// refusal returns the error of the token endpoint for a valid grant, if the product has one.
func (c Client) refusal(r *http.Request, scopes []string) (code, description string) {
	switch crossOrigin := r.Header.Get("Origin") != ""; {
	case c.Product == Keycloak && slices.Contains(scopes, "offline_access"): // Nobody has the role offline_access.
		return "not_allowed", "Offline tokens not allowed for the user or client"
	case c.Product == EntraID && c.SinglePage && !crossOrigin:
		return "invalid_request", "AADSTS9002327: a single-page application must redeem its tokens in a cross-origin request"
	case c.Product == EntraID && !c.SinglePage && crossOrigin:
		return "invalid_request", "AADSTS9002326: only a single-page application may redeem its tokens in a cross-origin request"
	}
	return "", ""
}

// claims describe a user. Every product leaves out an empty list of groups.
func (c Client) claims(name string, scopes []string) map[string]any {
	claims, groups, email := map[string]any{"sub": name}, "groups", name+"@example.test"
	switch {
	case c.Product == EntraID:
		if groups = "roles"; slices.Contains(scopes, "profile") {
			claims["preferred_username"], claims["oid"] = email, "oid-"+name
		}
	case slices.Contains(scopes, "email"):
		claims["email"], claims["email_verified"] = email, !slices.Contains(c.Unverified, name)
	}
	if len(c.People[name]) > 0 && (c.Product != Dex || slices.Contains(scopes, "groups")) {
		claims[groups] = c.People[name]
	}
	return claims
}
