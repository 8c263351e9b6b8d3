// Package console serves the browser's console from a hub member: its files, the sign-in with
// OpenID Connect, and the few reads that the Kubernetes API lacks. It holds no credential of
// the hub: the page sends each request with the person's own login.
package console

import (
	"context"
	"encoding/json"
	"errors"
	"net"
	"net/http"
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"tripod.dev/tripod"
	"tripod.dev/tripod/hub/api/consoledoor"
	"tripod.dev/tripod/hub/api/endpoint"
	"tripod.dev/tripod/hub/audit"
	"tripod.dev/tripod/internal/manualsite"
	hubv1 "tripod.dev/tripod/proto/hub/v1"
)

// Config of a Console.
type Config struct {
	Settings Settings
	// AuthenticationConfigFile names the directories. It may be empty.
	AuthenticationConfigFile string
	// Addresses are the members' hosts now.
	Addresses func() []string
	// Pulse must answer from memory: every open page asks several times a second.
	Pulse func() Pulse
	// Members, Certificates, Log and Audit are called for requests that RBAC has allowed.
	Certificates func(context.Context) (*hubv1.CertificatesResponse, error)
	// Regions is what `tripodctl region status` shows.
	Regions func(context.Context) (*hubv1.RegionStatus, error)
	Log     func() string
	Members func(context.Context) (*hubv1.StatusResponse, error)
	Audit   func(context.Context, audit.Query) (audit.Found, error)
}

// Pulse tells a page whether to stay with this member.
type Pulse struct {
	// Serves is true when the member's API server is ready.
	Serves bool `json:"serves"`
	// Led is true while the member knows a leader, whose Term this is.
	Led  bool   `json:"led"`
	Term uint64 `json:"term"`
}

// Console is safe for concurrent use.
type Console struct {
	config Config
	open   *http.ServeMux
}

// New fails for a file of the settings that cannot be read.
func New(config Config) (*Console, error) {
	levels, err := readLevels(config.Settings.RecoveryLevelsFile)
	if err != nil {
		return nil, err
	}
	c := &Console{config: config, open: http.NewServeMux()}
	signIn := newSignIn(config.AuthenticationConfigFile, config.Settings.Clients)
	for pattern, handler := range map[string]http.HandlerFunc{
		"GET " + consoledoor.Root + "{$}":        c.servePage,
		"GET " + consoledoor.Root + "{file}":     serveFile,
		"GET " + consoledoor.Root + "pulse":      func(w http.ResponseWriter, _ *http.Request) { answer(w, config.Pulse()) },
		"GET " + consoledoor.Root + "levels":     func(w http.ResponseWriter, _ *http.Request) { answer(w, levels) },
		"GET " + consoledoor.Path:                func(w http.ResponseWriter, _ *http.Request) { answer(w, consoledoor.Doors{Prefixes: c.origins()}) },
		"GET " + consoledoor.Root + "issuers":    signIn.serveIssuers,
		"POST " + consoledoor.Root + "authorize": signIn.serveAuthorize,
		"POST " + consoledoor.Root + "token":     signIn.serveToken,
		"POST " + consoledoor.Root + "logout":    signIn.serveLogout,
		"POST " + consoledoor.Root + "revoke":    signIn.serveRevoke,
	} {
		c.open.HandleFunc(pattern, handler)
	}
	const manual = consoledoor.Root + "manual"
	c.open.Handle("GET "+manual+"/", http.StripPrefix(manual, manualsite.Handler(tripod.Manual)))
	c.open.Handle("GET "+manual, http.RedirectHandler(manual+"/", http.StatusFound))
	return c, nil
}

// Front serves what lies below /console, before authentication, and leaves the rest to next.
func (c *Console) Front(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if c.shareWithMembers(w, r) {
			return
		}
		if !strings.HasPrefix(r.URL.Path, consoledoor.Root) && r.URL.Path != strings.TrimSuffix(consoledoor.Root, "/") {
			next.ServeHTTP(w, r)
			return
		}
		w.Header().Set("X-Content-Type-Options", "nosniff")
		c.open.ServeHTTP(w, r)
	})
}

// shareWithMembers lets a page of another member read the answer, so that the page outlives
// its member. Cookies and certificates of the browser are not allowed along. It returns true
// when it has answered a preflight request.
func (c *Console) shareWithMembers(w http.ResponseWriter, r *http.Request) bool {
	origin := r.Header.Get("Origin")
	if origin == "" || !slices.Contains(c.origins(), origin) {
		return false
	}
	header := w.Header()
	header.Add("Vary", "Origin")
	header.Set("Access-Control-Allow-Origin", origin)
	header.Set("Access-Control-Expose-Headers", "Warning")
	if r.Method != http.MethodOptions || r.Header.Get("Access-Control-Request-Method") == "" {
		return false
	}
	header.Set("Access-Control-Allow-Methods", "GET, POST, PATCH, DELETE")
	header.Set("Access-Control-Allow-Headers", "Authorization, Content-Type")
	header.Set("Access-Control-Max-Age", "600")
	w.WriteHeader(http.StatusNoContent)
	return true
}

// origins are the members as a browser writes them.
func (c *Console) origins() []string {
	origins := []string{}
	for _, host := range c.config.Addresses() {
		origins = append(origins, "https://"+net.JoinHostPort(strings.ToLower(host), endpoint.APIPort))
	}
	return origins
}

func answer(w http.ResponseWriter, body any) { answerWith(w, http.StatusOK, body) }

func answerWith(w http.ResponseWriter, code int, body any) {
	w.Header().Set("Content-Type", "application/json")
	w.Header().Set("Cache-Control", "no-store")
	w.WriteHeader(code)
	_ = json.NewEncoder(w).Encode(body) // the client is gone if this fails
}

// refusal is an error that is the request's fault, or its sender's.
type refusal struct {
	code int
	error
}

// fail answers as the API server does. Any error but a refusal may pass when asked again.
func fail(w http.ResponseWriter, err error) {
	refused := refusal{code: http.StatusServiceUnavailable}
	errors.As(err, &refused)
	answerWith(w, refused.code, metav1.Status{
		TypeMeta: metav1.TypeMeta{Kind: "Status", APIVersion: "v1"}, Status: metav1.StatusFailure, Code: int32(refused.code), Message: err.Error(),
	})
}
