package view

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"runtime"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apiserver/pkg/authentication/user"
	"k8s.io/apiserver/pkg/authorization/authorizerfactory"
	"k8s.io/apiserver/pkg/endpoints/request"
	"k8s.io/client-go/tools/cache"

	hubview "tripod.dev/tripod/hub/view"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
	"tripod.dev/tripod/test/bench/report"
	"tripod.dev/tripod/test/bench/report/stats"
)

// clusters each run the same pods; the view shares no memory among them but a dictionary.
const clusters = 20

// sizeRows are measured at each size, the first beside an informer and the others beside
// the smallest size.
var sizeRows = []string{"view/memory/object", "view/page", "view/count", "view/select", "view/event-delay/p99"}

// listRounds is how often each list is timed.
const listRounds = 11

var podResource = &agentv1.SyncedResource{Version: "v1", Resource: "pods", Kind: "Pod", Namespaced: true}

// growing is a view and its handler in this process, so that its heap can be read.
type growing struct {
	view    *hubview.View
	server  *httptest.Server
	pods    int // of each cluster
	version int
}

func (c Config) measureSizes(ctx context.Context) error {
	if !slices.ContainsFunc(c.Sizes, func(size int) bool {
		return slices.ContainsFunc(sizeRows, func(row string) bool { return c.Wants(fmt.Sprint(row, "/", size)) })
	}) {
		return nil
	}
	informer, err := informerBytes(c.Sizes[0])
	if err != nil {
		return err
	}
	g, err := newGrowing(hubview.Config{})
	if err != nil {
		return err
	}
	defer g.server.Close()
	empty := liveHeap()
	var smallest []float64
	for _, size := range c.Sizes {
		g.grow(ctx, size)
		each := (liveHeap() - empty) / float64(g.pods*clusters)
		times, err := g.times(ctx)
		if err != nil {
			return err
		}
		if smallest == nil {
			smallest = times
		}
		err = c.print(fmt.Sprint(sizeRows[0], "/", size), "B", each, "a typed informer's store, without managed fields", informer)
		for i, rounds := range []int{listRounds, listRounds, listRounds, events} {
			err = errors.Join(err, c.printRow(report.Row{Bench: fmt.Sprint(sizeRows[i+1], "/", size), Unit: "ms", Ours: times[i], Rounds: rounds,
				Peer: fmt.Sprintf("the view with %d pods", c.Sizes[0]), Theirs: smallest[i]}))
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (g *growing) grow(ctx context.Context, size int) {
	for ; g.pods*clusters < size && ctx.Err() == nil; g.pods++ {
		delta := g.delta(g.pods)
		delta.SnapshotBegin, delta.SnapshotEnd = g.pods == 0, g.pods == 0
		for cluster := range clusters {
			g.view.Apply(fmt.Sprint("cluster-", cluster), "agent", delta)
		}
	}
}

func liveHeap() float64 {
	runtime.GC()
	runtime.GC() // pools are emptied in two steps
	var stats runtime.MemStats
	runtime.ReadMemStats(&stats)
	return float64(stats.HeapAlloc)
}

// informerBytes is the heap of one pod, decoded from protobuf, in client-go's store.
func informerBytes(count int) (float64, error) {
	before := liveHeap()
	store := cache.NewStore(cache.MetaNamespaceKeyFunc)
	defer runtime.KeepAlive(store)
	for i := range count {
		decoded := &corev1.Pod{}
		encoded, err := pod(i).Marshal()
		if err = errors.Join(err, decoded.Unmarshal(encoded), store.Add(decoded)); err != nil {
			return 0, fmt.Errorf("fill an informer's store: %w", err)
		}
	}
	return (liveHeap() - before) / float64(count), nil
}

func newGrowing(config hubview.Config) (*growing, error) {
	view, err := hubview.New(config)
	if err != nil {
		return nil, err
	}
	handler, err := hubview.NewHandler(hubview.HandlerConfig{View: view, Authorizer: authorizerfactory.NewAlwaysAllowAuthorizer()})
	if err != nil {
		return nil, err
	}
	return &growing{view: view, server: httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		info := &request.RequestInfo{IsResourceRequest: true, Verb: r.URL.Path[1:], APIVersion: "v1", Resource: "pods"}
		handler.ServeHTTP(w, r.WithContext(request.WithUser(request.WithRequestInfo(r.Context(), info), &user.DefaultInfo{Name: "bench"})))
	}))}, nil
}

// delta is a new version of a pod.
func (g *growing) delta(i int) *agentv1.ViewDelta {
	p := pod(i)
	g.version++
	p.ResourceVersion = fmt.Sprint(g.version)
	text, err := json.Marshal(p)
	if err != nil {
		panic(err) // the pod is this package's own
	}
	return &agentv1.ViewDelta{Resource: podResource, Upserts: []*agentv1.ViewObject{{Object: text}}}
}

func (g *growing) open(ctx context.Context, path string) (io.ReadCloser, error) {
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, g.server.URL+path, nil)
	if err != nil {
		return nil, err
	}
	r.Header.Set("Accept-Encoding", "identity")
	response, err := g.server.Client().Do(r)
	if err != nil {
		return nil, err
	}
	if response.StatusCode != http.StatusOK {
		return nil, errors.Join(fmt.Errorf("the view answers %s with %s", path, response.Status), response.Body.Close())
	}
	return response.Body, nil
}

// times are in the order of sizeRows: the medians of three lists, and an event's delay.
func (g *growing) times(ctx context.Context) (times []float64, err error) {
	for _, query := range []string{"limit=500", "limit=1", "labelSelector=app%3D" + objectMeta(0).Labels["app"]} {
		took := make([]float64, listRounds)
		for i := range took {
			began := time.Now()
			body, err := g.open(ctx, "/list?"+query)
			if err != nil {
				return nil, err
			}
			_, err = io.Copy(io.Discard, body)
			if err = errors.Join(err, body.Close()); err != nil {
				return nil, fmt.Errorf("read a list: %w", err)
			}
			took[i] = milliseconds(time.Since(began))
		}
		times = append(times, stats.Median(took))
	}
	delay, err := g.eventDelay(ctx)
	return append(times, delay), err
}

// eventDelay is from an agent's message to the watcher's last byte.
func (g *growing) eventDelay(ctx context.Context) (float64, error) {
	body, err := g.open(ctx, "/watch?watch=true&sendInitialEvents=false&resourceVersionMatch=NotOlderThan")
	if err != nil {
		return 0, err
	}
	defer body.Close()
	lines, took := bufio.NewReader(body), make([]float64, events)
	for i := range took {
		delta, began := g.delta(i%g.pods), time.Now()
		g.view.Apply("cluster-0", "agent", delta)
		if _, err := lines.ReadBytes('\n'); err != nil {
			return 0, fmt.Errorf("read an event: %w", err)
		}
		took[i] = milliseconds(time.Since(began))
	}
	return stats.Percentile(took, 99), nil
}
