// Package loopback brings a hub's console to a browser on the person's own machine, and adds the
// login of their kubeconfig to what the page asks.
//
// Every user of the machine and every web page can reach a loopback port. So a request gets the
// login only if it shows the key of this run, in a header. A cookie would not do: browsers send
// it to every port of the host, and along with other pages' requests.
package loopback

import (
	"context"
	"crypto/rand"
	"crypto/subtle"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/http/httputil"
	"slices"
	"strings"
	"time"

	"k8s.io/client-go/rest"

	"tripod.dev/tripod/hub/api/consoledoor"
)

const (
	// via is followed by a member's HOST:PORT and a route of the hub.
	via = "/via/"
	// keyProtocol carries the key of a WebSocket, as it carries a token to Kubernetes.
	keyProtocol = "base64url.bearer.authorization.k8s.io."
	protocols   = "Sec-WebSocket-Protocol"
)

// Server is safe for concurrent use.
type Server struct {
	listener net.Listener
	key      string
	members  *members
	// person has the kubeconfig's login.
	person http.RoundTripper
}

// Listen takes a port of 127.0.0.1, any for 0, once one of the members (HOST:PORT) has shown
// that it serves a console.
func Listen(ctx context.Context, config *rest.Config, addresses []string, port int) (*Server, error) {
	config = rest.CopyConfig(config)
	config.Dial = (&net.Dialer{Timeout: connectWithin}).DialContext // the page chooses the member
	person, err := rest.TransportFor(config)
	if err != nil {
		return nil, fmt.Errorf("cannot use the kubeconfig's credentials: %w", err)
	}
	nobody, err := rest.TransportFor(rest.AnonymousClientConfig(config))
	if err != nil {
		return nil, fmt.Errorf("cannot use the kubeconfig's certificate authority: %w", err)
	}
	s := &Server{key: rand.Text(), person: person, members: &members{nobody: nobody, known: slices.Clone(addresses)}}
	if _, err := s.members.find(ctx); err != nil {
		return nil, err
	}
	if s.listener, err = (&net.ListenConfig{}).Listen(ctx, "tcp", fmt.Sprintf("127.0.0.1:%d", port)); err != nil {
		return nil, fmt.Errorf("cannot start the console: %w. Choose another --port, or omit the flag to use a free port", err)
	}
	return s, nil
}

// Address opens the console. It is as secret as the kubeconfig while the server runs.
func (s *Server) Address() string {
	return "http://" + s.listener.Addr().String() + consoledoor.Root + "#key=" + s.key
}

// Run serves until ctx ends.
func (s *Server) Run(ctx context.Context) error {
	server := &http.Server{Handler: s, ReadHeaderTimeout: 10 * time.Second, BaseContext: func(net.Listener) context.Context { return ctx }}
	defer context.AfterFunc(ctx, func() { _ = server.Close() })()
	if err := server.Serve(s.listener); !errors.Is(err, http.ErrServerClosed) {
		return fmt.Errorf("cannot serve the console: %w", err)
	}
	return nil
}

// ServeHTTP answers only under the listener's own address, which another name that resolves to
// it is not, and only to pages of that address.
func (s *Server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	own, origin, path := s.listener.Addr().String(), r.Header.Get("Origin"), r.URL.Path
	switch {
	case r.Host != own || origin != "" && origin != "http://"+own:
		http.Error(w, "the console accepts requests only from its own page at http://"+own, http.StatusForbidden)
	case path == "/":
		http.Redirect(w, r, consoledoor.Root, http.StatusFound)
	case r.Method == http.MethodGet && strings.HasPrefix(path, consoledoor.Root) && path != consoledoor.Path:
		s.serveFile(w, r)
	case !s.takeKey(r.Header):
		http.Error(w, "the request has no valid access key for the console. Open the full address that `tripodctl console` printed", http.StatusUnauthorized)
	case path == consoledoor.Path:
		s.serveDoors(w, r)
	default:
		s.serveVia(w, r)
	}
}

// takeKey removes the key from the header, and says whether it was the right one.
func (s *Server) takeKey(header http.Header) bool {
	shown := strings.TrimPrefix(header.Get("Authorization"), "Bearer ")
	offered := header.Values(protocols)
	header.Del("Authorization")
	header.Del(protocols)
	for protocol := range strings.SplitSeq(strings.Join(offered, ","), ",") {
		protocol = strings.TrimSpace(protocol)
		if encoded, isKey := strings.CutPrefix(protocol, keyProtocol); isKey {
			key, _ := base64.RawURLEncoding.DecodeString(encoded) // what is not base64 is not the key
			shown = string(key)
		} else if protocol != "" {
			header.Add(protocols, protocol)
		}
	}
	return subtle.ConstantTimeCompare([]byte(shown), []byte(s.key)) == 1
}

// serveFile asks for the console's own files, without a login.
func (s *Server) serveFile(w http.ResponseWriter, r *http.Request) {
	member, err := s.members.find(r.Context())
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadGateway)
		return
	}
	forward(w, r, member, s.members.nobody)
}

func (s *Server) serveDoors(w http.ResponseWriter, r *http.Request) {
	_, _ = s.members.find(r.Context()) // the page goes on trying those that are known
	doors := consoledoor.Doors{Kubeconfig: true}
	for _, member := range s.members.list() {
		doors.Prefixes = append(doors.Prefixes, via+member)
	}
	w.Header().Set("Content-Type", "application/json")
	w.Header().Set("Cache-Control", "no-store")
	_ = json.NewEncoder(w).Encode(doors) // the client is gone if this fails
}

func (s *Server) serveVia(w http.ResponseWriter, r *http.Request) {
	for _, member := range s.members.list() {
		if strings.HasPrefix(r.URL.Path, via+member+"/") {
			http.StripPrefix(via+member, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { forward(w, r, member, s.person) })).ServeHTTP(w, r)
			return
		}
	}
	http.Error(w, "the URL does not refer to a known hub member. Reload the console", http.StatusNotFound)
}

func forward(w http.ResponseWriter, r *http.Request, member string, transport http.RoundTripper) {
	(&httputil.ReverseProxy{
		Transport: transport, FlushInterval: -1,
		Rewrite: func(p *httputil.ProxyRequest) {
			p.Out.URL.Scheme, p.Out.URL.Host, p.Out.Host = "https", member, member
			p.Out.Header.Del("Cookie") // of other programs on this host
		},
		ErrorHandler: func(w http.ResponseWriter, _ *http.Request, err error) {
			http.Error(w, fmt.Sprintf("the hub member at %s does not answer: %v", member, err), http.StatusBadGateway)
		},
	}).ServeHTTP(w, r)
}
