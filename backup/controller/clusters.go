package controller

import (
	"context"
	"sync"
	"time"

	"golang.org/x/sync/singleflight"
	"k8s.io/client-go/rest"

	"tripod.dev/tripod/backup"
	"tripod.dev/tripod/backup/velero"
	"tripod.dev/tripod/internal/controller/clustercache"
)

const (
	// A cluster is asked for its stores once in surveyEvery, for all policies together.
	surveyEvery, surveyWithin = 3 * time.Second, 5 * time.Second
	// surveyLasts is how long the last answer of a cluster stands while it gives none.
	surveyLasts = 20 * time.Second
)

// clusters keeps a client of each cluster, and what the cluster last said of its stores.
type clusters struct {
	config func(cluster string) *rest.Config
	close  func()
	asking singleflight.Group

	mu      sync.Mutex
	clients map[string]velero.Cluster
	surveys map[string]survey
}

type survey struct {
	locations       map[string]backup.Location
	asked, answered time.Time
}

func newClusters(cfg Config) *clusters {
	c := &clusters{config: cfg.ClusterConfig, close: func() {}, clients: map[string]velero.Cluster{}, surveys: map[string]survey{}}
	if c.config == nil {
		own := clustercache.New(cfg.Dial)
		c.config, c.close = own.RESTConfig, own.Close
	}
	return c
}

func (c *clusters) of(name string) (velero.Cluster, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if cluster, made := c.clients[name]; made {
		return cluster, nil
	}
	cluster, err := velero.Connect(c.config(name))
	if err == nil {
		c.clients[name] = cluster
	}
	return cluster, err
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
