package storage

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"net/netip"
	"path/filepath"
	"slices"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
)

var networkFences = schema.GroupVersionResource{Group: "csiaddons.openshift.io", Version: "v1alpha1", Resource: "networkfences"}

// fencedRanges are the address ranges that this center's NetworkFences cover.
func (o *Operator) fencedRanges() []string {
	var ranges []string
	for _, fence := range o.objects(networkFences) {
		if text(fence, "spec", "fenceState") == "Fenced" {
			cidrs, _, _ := unstructured.NestedStringSlice(fence.Object, "spec", "cidrs")
			ranges = append(ranges, cidrs...)
		}
	}
	return ranges
}

// ServeFences tells another array whom this one fences.
func (o *Operator) ServeFences(w http.ResponseWriter, _ *http.Request) {
	_ = json.NewEncoder(w).Encode(o.fencedRanges()) // the peer asks again
}

// keepFences shuts this center's node out while a NetworkFence of any center covers it.
// An array that does not answer keeps its last word.
func (o *Operator) keepFences(ctx context.Context, heard map[string][]string) error {
	fences := o.objects(networkFences)
	heard[""] = o.fencedRanges()
	for _, address := range o.peers.addresses {
		var ranges []string
		if o.peers.ask(ctx, address, "/fences", &ranges) == nil {
			heard[address] = ranges
		}
	}
	covered := false
	for _, ranges := range heard {
		covered = covered || slices.ContainsFunc(ranges, func(cidr string) bool {
			prefix, err := netip.ParsePrefix(cidr)
			return err == nil && prefix.Contains(o.node)
		})
	}
	if err := o.pool.fence(ctx, covered); err != nil {
		return err
	}
	var err error
	for _, fence := range fences {
		message := "fencing operation successful"
		if text(fence, "spec", "fenceState") != "Fenced" {
			message = "un" + message
		}
		err = errors.Join(err, o.setStatus(ctx, networkFences, fence, map[string]any{"result": "Succeeded", "message": message}))
	}
	return err
}

// fence makes every volume read-only and refuses mounts, or ends that.
func (p *Pool) fence(ctx context.Context, fenced bool) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.fenceKnown && p.fenced == fenced {
		return nil
	}
	p.fenced = fenced
	volumes, err := filepath.Glob(p.VolumePath("*"))
	for _, path := range volumes {
		if s, _ := p.setOfLocked(filepath.Base(path)); s == nil || s.Primary {
			err = errors.Join(err, setWritable(ctx, path, !fenced))
		}
	}
	p.fenceKnown = err == nil
	return err
}
