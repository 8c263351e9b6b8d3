package storage

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"slices"
	"strconv"
	"time"
)

// askLimit bounds a question to a peer. A transfer takes as long as it takes.
const askLimit = 3 * time.Second

var errNoSet = errors.New("no other center mirrors these volumes")

// Peers are the other centers' arrays.
type Peers struct {
	addresses []string
	client    *http.Client
}

// NewPeers takes HOST:PORT addresses at which PeerService is served.
func NewPeers(addresses ...string) *Peers {
	// A center without power is silent: a transfer from it must end by itself.
	dialer := &net.Dialer{Timeout: time.Second, KeepAliveConfig: net.KeepAliveConfig{Enable: true, Idle: time.Second, Interval: time.Second, Count: 3}}
	transport := &http.Transport{DialContext: dialer.DialContext, ResponseHeaderTimeout: 2 * askLimit}
	return &Peers{addresses: addresses, client: &http.Client{Transport: transport}}
}

// find returns the other side of a set. It asks every array while known is empty.
func (p *Peers) find(ctx context.Context, name, known string) (address string, theirs history, err error) {
	addresses := p.addresses
	if known != "" {
		addresses = []string{known}
	}
	err = errNoSet
	for _, address := range addresses {
		if err = p.ask(ctx, address, "/sets/"+name, &theirs); err == nil {
			return address, theirs, nil
		}
	}
	return "", theirs, err
}

func (p *Peers) ask(ctx context.Context, address, path string, answer any) error {
	ctx, cancel := context.WithTimeout(ctx, askLimit)
	defer cancel()
	return p.get(ctx, address, path, func(r *http.Response) error { return json.NewDecoder(r.Body).Decode(answer) })
}

func (p *Peers) receive(ctx context.Context, s *set, claim string, from, to point) error {
	return p.get(ctx, s.Peer, fmt.Sprintf("/sets/%s/%s/%d/%d", s.Name, claim, from, to), func(r *http.Response) error {
		return pipe(ctx, r.Body, nil, "btrfs", "receive", s.pointFolder(to))
	})
}

func (p *Peers) get(ctx context.Context, address, path string, read func(*http.Response) error) error {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+address+path, nil)
	if err != nil {
		return err
	}
	response, err := p.client.Do(request)
	if err != nil {
		// Without the cause, whose port numbers would make each report a new one.
		return fmt.Errorf("the array at %s does not answer", address)
	}
	defer response.Body.Close()
	switch response.StatusCode {
	case http.StatusOK:
		return read(response)
	case http.StatusNotFound:
		return errNoSet
	}
	return fmt.Errorf("the array at %s answers %s", address, response.Status)
}

// PeerService answers the other arrays.
func (p *Pool) PeerService() *http.ServeMux {
	mux := http.NewServeMux()
	mux.HandleFunc("GET /sets/{name}", func(w http.ResponseWriter, r *http.Request) {
		if s, ok := p.copyOfSet(r.PathValue("name")); ok {
			_ = json.NewEncoder(w).Encode(s.history) // the peer asks again
		} else {
			http.NotFound(w, r)
		}
	})
	mux.HandleFunc("GET /sets/{name}/{claim}/{from}/{to}", p.send)
	return mux
}

func (p *Pool) copyOfSet(name string) (set, bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.sets[name] == nil {
		return set{}, false
	}
	s := *p.sets[name]
	s.Points = slices.Clone(s.Points)
	return s, true
}

func (p *Pool) send(w http.ResponseWriter, r *http.Request) {
	s, _ := p.copyOfSet(r.PathValue("name"))
	from, badFrom := strconv.ParseInt(r.PathValue("from"), 10, 64)
	to, badTo := strconv.ParseInt(r.PathValue("to"), 10, 64)
	if badFrom != nil || badTo != nil || s.Volumes[r.PathValue("claim")] == "" {
		http.Error(w, "no such volume or point", http.StatusConflict)
		return
	}
	if err := pipe(r.Context(), nil, w, s.sendCommand(r.PathValue("claim"), point(from), point(to))...); err != nil {
		panic(http.ErrAbortHandler) // a stream that ends in order would be taken for a whole one
	}
}
