package endpoint

import (
	"bufio"
	"cmp"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"strings"
	"time"
)

// Proxy is an HTTP proxy on the way to the hub. The zero value connects directly.
// TLS runs through the proxy from end to end.
type Proxy struct{ url *url.URL }

// ParseProxy reads http://[USER:PASSWORD@]HOST[:PORT]; empty is no proxy. Its error
// does not repeat the text, which may hold a password.
func ParseProxy(text string) (Proxy, error) {
	if text = strings.TrimSpace(text); text == "" {
		return Proxy{}, nil
	}
	parsed, err := url.Parse(text)
	if err != nil || parsed.Scheme != "http" || parsed.Hostname() == "" {
		return Proxy{}, errors.New(
			"the proxy URL must be http://HOST:PORT or http://USER:PASSWORD@HOST:PORT; percent-encode special characters in the password as %XX")
	}
	return Proxy{parsed}, nil
}

// Dial opens a TCP connection to a member within limit. The caller must be the first
// to send on it, as a client of TLS is.
func (p Proxy) Dial(ctx context.Context, member string, limit time.Duration) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	var dialer net.Dialer
	if p.url == nil {
		return dialer.DialContext(ctx, "tcp", member)
	}
	conn, err := dialer.DialContext(ctx, "tcp", net.JoinHostPort(p.url.Hostname(), cmp.Or(p.url.Port(), "80")))
	if err != nil {
		return nil, fmt.Errorf("cannot reach the proxy %s: %w", p.url.Host, err)
	}
	stop := context.AfterFunc(ctx, func() { _ = conn.Close() })
	err = p.connect(conn, member)
	if !stop() {
		err = ctx.Err()
	}
	if err != nil {
		_ = conn.Close()
		return nil, fmt.Errorf("the proxy %s did not connect to hub member %s: %w", p.url.Host, member, err)
	}
	return conn, nil
}

func (p Proxy) connect(conn net.Conn, member string) error {
	request := &http.Request{Method: http.MethodConnect, URL: &url.URL{Opaque: member}, Host: member, Header: http.Header{}}
	if user := p.url.User; user != nil {
		password, _ := user.Password()
		request.Header.Set("Proxy-Authorization", "Basic "+base64.StdEncoding.EncodeToString([]byte(user.Username()+":"+password)))
	}
	if err := request.Write(conn); err != nil {
		return err
	}
	answer, err := http.ReadResponse(bufio.NewReader(conn), request) //nolint:bodyclose // the body is the connection
	if err != nil {
		return err
	}
	if answer.StatusCode != http.StatusOK {
		return fmt.Errorf("the response was %s. The proxy must allow CONNECT to the ports %s and %s", answer.Status, APIPort, RPCPort)
	}
	return nil
}
