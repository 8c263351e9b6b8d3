// Command webapp is the application that the lab releases. Its response headers identify the pod, version and
// configuration. It exits immediately on SIGTERM, so only a drain can prevent failed requests.
//
//	webapp                serve HTTP on $PORT or 8080; the version "bad" is ready but answers with status 500
//	webapp migrate        act as a migration Job that takes two seconds
//	webapp smoke-test     act as a check Job that sends a request to each address in TRIPOD_POD_IPS
package main

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/signal"
	"strings"
	"sync/atomic"
	"syscall"
	"time"
)

var port = cmp.Or(os.Getenv("PORT"), "8080")

func main() {
	if err := run(strings.Join(os.Args[1:], " ")); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func run(command string) error {
	switch command {
	case "":
		return serve()
	case "migrate":
		<-time.After(2 * time.Second)
		return nil
	case "smoke-test":
		return smokeTest()
	}
	return fmt.Errorf("unknown command %q", command)
}

func smokeTest() error {
	client := http.Client{Timeout: 5 * time.Second}
	for ip := range strings.SplitSeq(os.Getenv("TRIPOD_POD_IPS"), ",") {
		response, err := client.Get("http://" + net.JoinHostPort(ip, port))
		if err != nil {
			return err
		}
		response.Body.Close()
		if response.StatusCode != http.StatusOK {
			return fmt.Errorf("pod %s answered %s", ip, response.Status)
		}
	}
	return nil
}

type server struct {
	broken           atomic.Bool
	requests, errors atomic.Int64
	// checkFailedAt is when the path /check first failed.
	checkFailedAt atomic.Pointer[time.Time]
}

func serve() error {
	terminated, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	s := &server{}
	s.broken.Store(os.Getenv("VERSION") == "bad")
	http.HandleFunc("/", s.answer)
	workers := make(chan struct{}, 8)
	http.HandleFunc("/work", func(w http.ResponseWriter, r *http.Request) { // Like a thread pool, it also serves clients that have left.
		workers <- struct{}{}
		defer func() { <-workers }()
		s.answer(w, r)
	})
	http.HandleFunc("/check", s.check)
	http.HandleFunc("/metrics", s.metrics)
	http.HandleFunc("/readyz", func(http.ResponseWriter, *http.Request) {})
	http.HandleFunc("POST /break", func(w http.ResponseWriter, r *http.Request) {
		s.answer(w, r)
		s.broken.Store(true)
	})
	failed := make(chan error, 1)
	go func() { failed <- http.ListenAndServe(":"+port, nil) }()
	select {
	case err := <-failed:
		return err
	case <-terminated.Done():
		return nil
	}
}

// answer responds after the duration in the optional query parameter "delay".
func (s *server) answer(w http.ResponseWriter, r *http.Request) {
	for _, name := range []string{"VERSION", "POD", "NODE", "CONFIG", "BUILD"} {
		w.Header().Set("X-"+name, os.Getenv(name))
	}
	if at := s.checkFailedAt.Load(); at != nil {
		w.Header().Set("X-Since-Failed-Check", time.Since(*at).Round(time.Millisecond).String())
	}
	if delay, err := time.ParseDuration(r.URL.Query().Get("delay")); err == nil {
		<-time.After(delay)
	}
	s.requests.Add(1)
	if s.broken.Load() {
		s.errors.Add(1)
		fmt.Fprintln(os.Stderr, "request failed")
		w.WriteHeader(http.StatusInternalServerError)
	}
	fmt.Fprintf(w, `{"node":%q}`, os.Getenv("NODE"))
}

func (s *server) check(w http.ResponseWriter, _ *http.Request) {
	if s.broken.Load() {
		s.checkFailedAt.CompareAndSwap(nil, new(time.Now()))
		w.WriteHeader(http.StatusInternalServerError)
	}
}

func (s *server) metrics(w http.ResponseWriter, _ *http.Request) {
	fmt.Fprintf(w, "requests_total{pod=%q} %d\n", os.Getenv("POD"), s.requests.Load())
	fmt.Fprintf(w, "errors_total{pod=%q} %d\n", os.Getenv("POD"), s.errors.Load())
}
