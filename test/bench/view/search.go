package view

import (
	"cmp"
	"context"
	"crypto/aes"
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"path/filepath"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	aestransformer "k8s.io/apiserver/pkg/storage/value/encrypt/aes"
	"k8s.io/client-go/tools/cache"

	"tripod.dev/tripod/hub/api/search"
	hubview "tripod.dev/tripod/hub/view"
)

const (
	// searches is how many are timed for a percentile.
	searches = 300
	// searchedPods is the largest size at which an informer holds the same pods: 1.3 GB.
	searchedPods = 100_000
)

// question is one search, as the view is asked and as a program with an informer answers it.
type question struct {
	query url.Values
	finds func(*corev1.Pod) bool
	// order and group are nil if the search has none.
	order func(a, b *corev1.Pod) int
	group func(*corev1.Pod) string
}

// questionAbout takes turns among six kinds of search for the pod of a number.
func questionAbout(turn, i int) question {
	p := pod(i)
	app, node := p.Labels["app"], p.Spec.NodeName
	hasImage := func(p *corev1.Pod) bool {
		return slices.ContainsFunc(p.Spec.Containers, func(c corev1.Container) bool { return strings.Contains(c.Image, app) })
	}
	isReady := func(p *corev1.Pod) bool {
		return slices.ContainsFunc(p.Status.Conditions, func(c corev1.PodCondition) bool { return c.Type == corev1.PodReady && c.Status == corev1.ConditionTrue })
	}
	return []question{
		{query: url.Values{"labelSelector": {"app=" + app}}, finds: func(p *corev1.Pod) bool { return p.Labels["app"] == app }},
		{query: url.Values{"fieldSelector": {"spec.nodeName=" + node}}, finds: func(p *corev1.Pod) bool { return p.Spec.NodeName == node }},
		{query: url.Values{"q": {app}}, finds: func(p *corev1.Pod) bool { return strings.Contains(p.Name, app) || hasImage(p) }},
		{query: url.Values{"image": {app}}, finds: hasImage},
		{query: url.Values{"condition": {"Ready"}, "sort": {"age"}}, finds: isReady,
			order: func(a, b *corev1.Pod) int { return b.CreationTimestamp.Compare(a.CreationTimestamp.Time) }},
		{query: url.Values{"groupBy": {"node"}}, finds: func(*corev1.Pod) bool { return true }, group: func(p *corev1.Pod) string { return p.Spec.NodeName }},
	}[turn%6]
}

// answerFrom counts what an informer's store has for the question. It encodes and sends nothing.
func (q question) answerFrom(store cache.Store) int {
	var found []*corev1.Pod
	groups := map[string]int{}
	for _, item := range store.List() {
		if p := item.(*corev1.Pod); q.finds(p) {
			if found = append(found, p); q.group != nil {
				groups[q.group(p)]++
			}
		}
	}
	if q.order != nil {
		slices.SortFunc(found, q.order)
	}
	return len(found)
}

func searchRows(size int) []string {
	return []string{fmt.Sprint("view/search/p50/", size), fmt.Sprint("view/search/p99/", size), fmt.Sprint("view/start/", size)}
}

// measureSearch asks a view in this process, and then an informer's store with the same pods.
func (c Config) measureSearch(ctx context.Context) error {
	size := min(c.Sizes[len(c.Sizes)-1], searchedPods) / clusters * clusters
	rows := searchRows(size)
	if !slices.ContainsFunc(rows, c.Wants) {
		return nil
	}
	ours, totals, loaded, err := c.searchView(ctx, size)
	if err != nil {
		return err
	}
	store, filled, err := fillStore(size)
	if err != nil {
		return err
	}
	liveHeap()
	theirs := make([]float64, searches)
	for turn := range theirs {
		q, began := questionAbout(turn, turn%(size/clusters)), time.Now()
		if total := q.answerFrom(store); total != totals[turn] {
			return fmt.Errorf("the view finds %d pods for %s, and the informer %d", totals[turn], q.query.Encode(), total)
		}
		theirs[turn] = milliseconds(time.Since(began))
	}
	const peer = "a typed informer's store, in the caller's process"
	return errors.Join(c.printRow(latencyRow(rows[0], 50, ours, peer, theirs)),
		c.printRow(latencyRow(rows[1], 99, ours, peer, theirs)),
		c.print(rows[2], "ms", loaded, "a typed informer's store, filled from protobuf in memory", filled))
}

// searchView writes a view to the disk, and times another one's load and searches.
func (c Config) searchView(ctx context.Context, size int) (took []float64, totals []int, loaded float64, err error) {
	block, _ := aes.NewCipher(make([]byte, 32)) // the length is right
	keys, err := aestransformer.NewGCMTransformer(block)
	config := hubview.Config{Folder: filepath.Join(c.Folder, "view"), Keys: keys}
	if err = cmp.Or(err, saveView(ctx, config, size)); err != nil {
		return nil, nil, 0, err
	}
	g, err := newGrowing(config)
	if err != nil {
		return nil, nil, 0, err
	}
	defer g.server.Close()
	liveHeap()
	began := time.Now()
	g.view.Load(ctx)
	loaded = milliseconds(time.Since(began))
	liveHeap()
	for turn := range searches {
		q, began := questionAbout(turn, turn%(size/clusters)), time.Now()
		body, err := g.open(ctx, search.Path+"?"+q.query.Encode())
		if err != nil {
			return nil, nil, 0, err
		}
		var result struct{ Total int }
		if err := errors.Join(json.NewDecoder(body).Decode(&result), body.Close()); err != nil {
			return nil, nil, 0, fmt.Errorf("read what a search found: %w", err)
		}
		took, totals = append(took, milliseconds(time.Since(began))), append(totals, result.Total)
	}
	return took, totals, loaded, nil
}

func saveView(ctx context.Context, config hubview.Config, size int) error {
	g, err := newGrowing(config)
	if err != nil {
		return err
	}
	defer g.server.Close()
	g.grow(ctx, size)
	ended, end := context.WithCancel(ctx)
	end()
	_ = g.view.Run(ended) // it saves as it ends
	return ctx.Err()
}

// fillStore returns the milliseconds that decoding and adding took.
func fillStore(size int) (store cache.Store, took float64, err error) {
	store = cache.NewStore(cache.MetaNamespaceKeyFunc)
	for i := range size / clusters {
		encoded, err := pod(i).Marshal()
		began := time.Now()
		for cluster := range clusters {
			decoded := &corev1.Pod{}
			err = errors.Join(err, decoded.Unmarshal(encoded))
			decoded.Namespace += fmt.Sprint(".", cluster)
			err = errors.Join(err, store.Add(decoded))
		}
		if took += milliseconds(time.Since(began)); err != nil {
			return nil, 0, fmt.Errorf("fill an informer's store: %w", err)
		}
	}
	return store, took, nil
}
