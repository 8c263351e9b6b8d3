package controller

import (
	"context"
	"net"
	"net/http"
	"sync"
	"time"

	"golang.org/x/sync/singleflight"
	"k8s.io/client-go/rest"

	"tripod.dev/tripod/backup"
	"tripod.dev/tripod/backup/velero"
)

const (
	// A cluster is asked for its stores once in surveyEvery, for all policies together.
	surveyEvery, surveyWithin = 3 * time.Second, 5 * time.Second
	// surveyLasts is how long the last answer of a cluster stands while it gives none.
	surveyLasts = 20 * time.Second
)

// clusters keeps a client of each cluster, and what the cluster last said of its stores.
type clusters struct {
	dial   func(ctx context.Context, cluster string) (net.Conn, error)
	asking singleflight.Group

	mu         sync.Mutex
	clients    map[string]velero.Cluster
	transports []*http.Transport
	surveys    map[string]survey
}

type survey struct {
	locations       map[string]backup.Location
	asked, answered time.Time
}

func newClusters(dial func(ctx context.Context, cluster string) (net.Conn, error)) *clusters {
	return &clusters{dial: dial, clients: map[string]velero.Cluster{}, surveys: map[string]survey{}}
}

func (c *clusters) of(name string) (velero.Cluster, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if cluster, made := c.clients[name]; made {
		return cluster, nil
	}
	transport := &http.Transport{IdleConnTimeout: time.Minute, DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) { return c.dial(ctx, name) }}
	cluster, err := velero.Connect(&rest.Config{Host: "http://" + name, Transport: transport})
	if err == nil {
		c.clients[name], c.transports = cluster, append(c.transports, transport)
	}
	return cluster, err
}

func (c *clusters) close() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, t := range c.transports {
		t.CloseIdleConnections()
	}
}

// locations are the stores of those clusters that answer.
func (c *clusters) locations(ctx context.Context, names []string) map[string]map[string]backup.Location {
	found := make([]survey, len(names))
	var work sync.WaitGroup
	for i, name := range names {
		work.Go(func() {
			s, _, _ := c.asking.Do(name, func() (any, error) { return c.survey(ctx, name), nil })
			found[i] = s.(survey)
		})
	}
	work.Wait()
	all := map[string]map[string]backup.Location{}
	for i, s := range found {
		if s.asked.Sub(s.answered) < surveyLasts {
			all[names[i]] = s.locations
		}
	}
	return all
}

func (c *clusters) survey(ctx context.Context, name string) survey {
	c.mu.Lock()
	s := c.surveys[name]
	c.mu.Unlock()
	if time.Since(s.asked) < surveyEvery {
		return s
	}
	ctx, cancel := context.WithTimeout(ctx, surveyWithin)
	defer cancel()
	if cluster, err := c.of(name); err == nil {
		if locations, err := cluster.Locations(ctx); err == nil { // else the policies say that it does not answer
			s.locations, s.answered = locations, time.Now()
		}
	}
	s.asked = time.Now()
	c.mu.Lock()
	defer c.mu.Unlock()
	c.surveys[name] = s
	return s
}
