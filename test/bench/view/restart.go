package view

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"os/exec"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/client-go/rest"

	"tripod.dev/tripod/hub/api/search"
)

// hubRows are a search through a real hub member, and its restart beside two peers.
func (c Config) hubRows() []string {
	return []string{fmt.Sprintf("view/search/p99/%d-pods", c.Pods), fmt.Sprintf("view/start/%d-pods", c.Pods), fmt.Sprintf("view/start/%d-pods/informer", c.Pods)}
}

func ask(ctx context.Context, asked *rest.Request, query url.Values, into any) (float64, error) {
	for name := range query {
		asked.Param(name, query.Get(name))
	}
	began := time.Now()
	text, err := asked.DoRaw(ctx)
	took := milliseconds(time.Since(began))
	return took, errors.Join(err, json.Unmarshal(text, into))
}

func (f *fleet) searchHub(ctx context.Context, query url.Values) (total int, took float64, err error) {
	var result search.Result
	took, err = ask(ctx, f.view.CoreV1().RESTClient().Get().AbsPath(search.Path).Param("kind", "pods"), query, &result)
	return result.Total, took, err
}

// listCluster asks the API server's cache, for metadata alone.
func (f *fleet) listCluster(ctx context.Context, query url.Values) (total int, took float64, err error) {
	var list metav1.PartialObjectMetadataList
	took, err = ask(ctx, f.Direct.CoreV1().RESTClient().Get().Resource("pods").Param("resourceVersion", "0").
		SetHeader("Accept", "application/json;as=PartialObjectMetadataList;g=meta.k8s.io;v=v1"), query, &list)
	return len(list.Items), took, err
}

// measureHubSearch asks the two questions that an API server can answer: by label and by node.
func (f *fleet) measureHubSearch(ctx context.Context) error {
	if !f.Wants(f.hubRows()[0]) {
		return nil
	}
	var ours, theirs []float64
	for turn := range searches {
		query := questionAbout(turn%2, turn%f.Pods).query
		found, took, err := f.searchHub(ctx, query)
		listed, peer, unlisted := f.listCluster(ctx, query)
		if err = errors.Join(err, unlisted); err != nil || found != listed {
			return errors.Join(fmt.Errorf("the view finds %d pods for %s, and the API server %d", found, query.Encode(), listed), err)
		}
		ours, theirs = append(ours, took), append(theirs, peer)
	}
	return f.printRow(latencyRow(f.hubRows()[0], 99, ours, f.Cluster.Name(), theirs))
}

// measureRestart times each server from its start to its first whole answer. The hub starts while
// the cluster and its agents are away, so the disk is all that it has.
func (f *fleet) measureRestart(ctx context.Context) error {
	rows := f.hubRows()
	if !f.Wants(rows[1]) && !f.Wants(rows[2]) {
		return nil
	}
	began := time.Now()
	if err := exec.CommandContext(ctx, f.Self, "informer", "typed", f.Kubeconfig()).Run(); err != nil {
		return fmt.Errorf("run the informers: %w", err)
	}
	informer := time.Since(began).Seconds()
	startCluster, err := f.Cluster.Halt()
	startHub, running := f.Hub.Halt()
	if err = errors.Join(err, running); err != nil {
		return err
	}
	ours, err := timeStart(ctx, func() error { return startHub(1) }, func() bool {
		total, _, _ := f.searchHub(ctx, url.Values{"limit": {"0"}})
		return total == f.Pods
	})
	if err != nil {
		return err
	}
	const etcdAndServer = 2
	theirs, err := timeStart(ctx, func() error { return startCluster(etcdAndServer) }, func() bool {
		total, _, _ := f.listCluster(ctx, questionAbout(0, 0).query)
		return total > 0
	})
	if err != nil {
		return err
	}
	return errors.Join(f.print(rows[1], "s", ours, f.Cluster.Name(), theirs),
		f.print(rows[2], "s", ours, "client-go typed informers, from an API server that runs", informer))
}

func timeStart(ctx context.Context, start func() error, answers func() bool) (float64, error) {
	began := time.Now()
	if err := start(); err != nil {
		return 0, err
	}
	err := wait.PollUntilContextTimeout(ctx, 50*time.Millisecond, startLimit, true, func(context.Context) (bool, error) { return answers(), nil })
	return time.Since(began).Seconds(), err
}
