package view

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os/exec"
	"slices"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/wait"

	"tripod.dev/tripod/test/bench/process"
)

// startLimit bounds an agent's start in the largest cluster on a busy machine.
const startLimit = 15 * time.Minute

// cost is that of one process until it holds the whole cluster.
type cost struct{ Megabytes, ProcessorSeconds float64 }

func costOf(pid int) (cost, error) {
	memory, err := process.PeakMemory(pid)
	if err != nil {
		return cost{}, err
	}
	used, err := process.ProcessorTime(pid)
	return cost{float64(memory) / 1e6, used.Seconds()}, err
}

// agentRows are memory and start beside one peer.
func (c Config) agentRows(suffix string) []string {
	return []string{fmt.Sprintf("agent/memory/%d-pods%s", c.Pods, suffix), fmt.Sprintf("agent/start/%d-pods%s", c.Pods, suffix)}
}

func (f *fleet) measureAgents(ctx context.Context) error {
	ours, err := f.startAgents(ctx)
	if err != nil {
		return err
	}
	for _, peer := range []struct{ kind, suffix string }{{"dynamic", ""}, {"typed", "/typed"}} {
		rows := f.agentRows(peer.suffix)
		if !slices.ContainsFunc(rows, f.Wants) {
			continue
		}
		command := exec.CommandContext(ctx, f.Self, "informer", peer.kind, f.Kubeconfig())
		command.Stderr = f.Progress
		var theirs cost
		printed, err := command.Output()
		if err = errors.Join(err, json.Unmarshal(printed, &theirs)); err != nil {
			return fmt.Errorf("run the %s informers: %w", peer.kind, err)
		}
		name := "client-go " + peer.kind + " informers"
		err = errors.Join(f.print(rows[0], "MB", ours.Megabytes, name, theirs.Megabytes),
			f.print(rows[1], "processor s", ours.ProcessorSeconds, name, theirs.ProcessorSeconds))
		if err != nil {
			return err
		}
	}
	return nil
}

// startAgents starts both replicas at once, and returns the higher of their costs when
// the hub's view has every object. The replicas end with the cluster.
func (f *fleet) startAgents(ctx context.Context) (most cost, err error) {
	began := time.Now()
	var pids []int
	for _, replica := range []string{"first", "second"} {
		if err := f.StartAgent(replica); err != nil {
			return most, err
		}
		pids = append(pids, f.Cluster.LastProcess())
	}
	err = wait.PollUntilContextTimeout(ctx, 250*time.Millisecond, startLimit, false, func(ctx context.Context) (bool, error) {
		whole := f.inView(ctx, "pods") >= f.Pods && f.inView(ctx, "configmaps") >= f.ConfigMaps
		for _, pid := range pids {
			one, err := costOf(pid)
			if err != nil {
				return false, err
			}
			most = cost{max(most.Megabytes, one.Megabytes), max(most.ProcessorSeconds, one.ProcessorSeconds)}
		}
		return whole, nil
	})
	if err != nil {
		return most, fmt.Errorf("wait for the cluster in the view: %w", err)
	}
	hub, err := costOf(f.Hub.Process())
	fmt.Fprintf(f.Progress, "the view is whole after %.1f s; an agent took %.0f MB and %.1f processor s, the hub %.0f MB and %.1f processor s\n",
		time.Since(began).Seconds(), most.Megabytes, most.ProcessorSeconds, hub.Megabytes, hub.ProcessorSeconds)
	return most, err
}

// inView counts a resource's objects; 0 while the view does not serve the resource.
func (f *fleet) inView(ctx context.Context, resource string) int {
	text, err := f.view.CoreV1().RESTClient().Get().Resource(resource).Param("limit", "1").DoRaw(ctx)
	var page metav1.PartialObjectMetadataList
	if err != nil || json.Unmarshal(text, &page) != nil || page.RemainingItemCount == nil {
		return len(page.Items)
	}
	return len(page.Items) + int(*page.RemainingItemCount)
}
