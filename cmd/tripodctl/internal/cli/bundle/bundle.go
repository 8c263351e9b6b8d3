// Package bundle collects a support bundle. Each part is read on its own, so that an outage
// costs only the parts that it affects.
package bundle

import (
	"archive/tar"
	"compress/gzip"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/pager"

	"tripod.dev/tripod/hub/api/endpoint"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

const maxConcurrent = 8

// Options describe what to collect.
type Options struct {
	// Config reaches any member of the hub. Members are those that the client knows, as HOST:PORT.
	Config  *rest.Config
	Members []string
	// Version is the client's.
	Version string
	// Since bounds the logs of pods, and Timeout each request.
	Since, Timeout time.Duration
	Progress       io.Writer
}

type collector struct {
	Options
	*archive
}

// Write writes a gzipped tar archive, and returns the number of parts that could not be read.
func Write(ctx context.Context, out io.Writer, o Options) (missing int, err error) {
	o.Config = rest.CopyConfig(o.Config)
	o.Config.Timeout = o.Timeout
	compressed := gzip.NewWriter(out)
	c := collector{o, &archive{files: tar.NewWriter(compressed), progress: o.Progress}}
	c.addObject("client.yaml", map[string]string{"tripodctl": o.Version, "collectedAt": time.Now().UTC().Format(time.RFC3339)})
	fmt.Fprintln(o.Progress, "reading the hub's members")
	c.members(ctx)
	fmt.Fprintln(o.Progress, "reading the hub's objects")
	namespaces := c.objects(ctx)
	fmt.Fprintf(o.Progress, "reading the logs of the agents and the database pods in %d clusters\n", len(namespaces))
	var group errgroup.Group
	group.SetLimit(maxConcurrent)
	for cluster, guarded := range namespaces {
		group.Go(func() error { c.cluster(ctx, cluster, guarded); return nil })
	}
	_ = group.Wait() // The functions return nil.
	slices.Sort(c.missing)
	c.addText("missing.txt", strings.Join(append(c.missing, ""), "\n"))
	return len(c.missing), errors.Join(ctx.Err(), c.err, c.files.Close(), compressed.Close())
}

func getJSON(ctx context.Context, config *rest.Config, path string, into any) error {
	client, err := kubernetes.NewForConfig(config)
	if err != nil {
		return err
	}
	body, err := client.RESTClient().Get().AbsPath(path).DoRaw(ctx)
	if err != nil {
		return err
	}
	return json.Unmarshal(body, into)
}

// members collects the hub's status with each member's version, the certificates, and each member's log.
func (c collector) members(ctx context.Context) {
	route, addresses := "/apis/"+v1alpha1.GroupVersion.String()+"/members", slices.Clone(c.Members)
	var status, certificates map[string]any
	if !c.failed("hub/status.yaml", getJSON(ctx, c.Config, route, &status)) {
		c.addObject("hub/status.yaml", status)
	}
	if !c.failed("hub/certificates.yaml", getJSON(ctx, c.Config, route+"/certificates", &certificates)) {
		c.addObject("hub/certificates.yaml", certificates)
	}
	members, _, _ := unstructured.NestedSlice(status, "members")
	for _, member := range members {
		fields, _ := member.(map[string]any)
		if host, _ := fields["address"].(string); host != "" {
			addresses = append(addresses, net.JoinHostPort(host, endpoint.APIPort))
		}
	}
	var group errgroup.Group
	for _, address := range slices.Compact(slices.Sorted(slices.Values(addresses))) {
		group.Go(func() error {
			config, log, name := rest.CopyConfig(c.Config), "", "hub/logs/"+strings.ReplaceAll(address, ":", "_")+".log"
			config.Dial, config.ServerName = endpoint.Dialer([]string{address}), endpoint.ServerName
			if !c.failed(name, getJSON(ctx, config, endpoint.MemberLogPath, &log)) {
				c.addText(name, log)
			}
			return nil
		})
	}
	_ = group.Wait() // The functions return nil.
}

// objects collects Tripod's kinds, Events and evidence. It returns the namespaces with datasets of each cluster.
func (c collector) objects(ctx context.Context) map[string][]string {
	namespaces := map[string][]string{}
	tripod, core := v1alpha1.GroupVersion.WithResource, schema.GroupVersion{Version: "v1"}.WithResource
	for _, cluster := range c.list(ctx, "clusters", tripod("clusters"), "", "") {
		namespaces[cluster.GetName()] = nil
	}
	for _, object := range c.list(ctx, "datasets", tripod("datasets"), "", "") {
		var d v1alpha1.Dataset
		if !c.failed("dataset "+object.GetName(), runtime.DefaultUnstructuredConverter.FromUnstructured(object.Object, &d)) {
			for _, m := range d.Spec.Members {
				namespaces[m.Cluster] = append(namespaces[m.Cluster], d.Namespace)
			}
		}
	}
	for _, resource := range []string{"applications", "globalservices", "keyspaces", "placements", "tombstones", "backuppolicies", "fleetquotas",
		"recoveryplans", "recoveryruns", "approvals", "isolations", "imagepolicies", "terminalpolicies", "inspectionpolicies", "releaseorders", "freezewindows",
		"cronjobhistories", "applicationhistories"} {
		c.list(ctx, resource, tripod(resource), "", "")
	}
	c.list(ctx, "events", core("events"), "", "")
	c.list(ctx, "evidence", core("configmaps"), v1alpha1.NamespaceSystem, "tripod.dev/run")
	return namespaces
}

// list adds a list to the archive, and returns it. It accepts a member's cache, which needs no majority.
func (c collector) list(ctx context.Context, name string, resource schema.GroupVersionResource, namespace,
	selector string) (objects []*unstructured.Unstructured) {
	name = "objects/" + name + ".yaml"
	hub, err := dynamic.NewForConfig(c.Config)
	if c.failed(name, err) {
		return nil
	}
	pages := pager.New(func(ctx context.Context, options metav1.ListOptions) (runtime.Object, error) {
		return hub.Resource(resource).Namespace(namespace).List(ctx, options)
	})
	err = pages.EachListItem(ctx, metav1.ListOptions{LabelSelector: selector, ResourceVersion: "0"}, func(object runtime.Object) error {
		objects = append(objects, object.(*unstructured.Unstructured))
		return nil
	})
	if !c.failed(name, err) {
		c.addObject(name, objects)
	}
	return objects
}
