package dependencies

import (
	"bufio"
	"context"
	"net/netip"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/tools/cache"

	"tripod.dev/tripod/hub/api/v1alpha1"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

const (
	maxLogBytes = 4 << 20
	// maxReportAge keeps the address of a former client from counting for the pod that has it now.
	maxReportAge = time.Minute
)

// addSession ignores an address that belongs to no pod of this cluster, such as that of another replica.
func (o *observation) addSession(client netip.Addr, database name) {
	if caller, found := o.workloadAt[client.Unmap()]; found && database != (name{}) {
		o.addCall(caller, calleeOf(name{}, database))
	}
}

// addOpenSessions adds the clients that are connected directly to the cluster's replicas, as their guards report them.
func (o *observation) addOpenSessions(reportOf func(types.NamespacedName, string) (*agentv1.DatasetObservation, time.Duration)) {
	for i := range o.datasets.Items {
		dataset := cache.MetaObjectToName(&o.datasets.Items[i])
		report, age := reportOf(dataset.AsNamespacedName(), o.cluster)
		for _, text := range report.GetClientAddresses() {
			if ip, err := netip.ParseAddr(text); err == nil && age < maxReportAge {
				o.addSession(ip, o.ofDataset[dataset])
			}
		}
	}
}

// addProxiedSessions adds the clients of database proxies, whose addresses the database cannot see. HAProxy logs a
// session when it ends.
func (o *observation) addProxiedSessions(ctx context.Context, api kubernetes.Interface, since time.Time) error {
	options := &corev1.PodLogOptions{Container: "haproxy", SinceSeconds: new(int64(time.Since(since).Seconds()) + 1), LimitBytes: new(int64(maxLogBytes))}
	for _, pod := range o.proxies {
		database := o.ofRoute[name{Namespace: pod.Namespace, Name: pod.Labels[v1alpha1.LabelProxy]}]
		if database == (name{}) || !o.optedIn.Has(pod.Namespace) {
			continue
		}
		log, err := api.CoreV1().Pods(pod.Namespace).GetLogs(pod.Name, options).Stream(ctx)
		if _, answered := err.(apierrors.APIStatus); answered { // The pod has ended, or its node is down.
			continue
		} else if err != nil {
			return err
		}
		for lines := bufio.NewScanner(log); lines.Scan(); {
			if ip, found := clientIn(lines.Text()); found {
				o.addSession(ip, database)
			}
		}
		_ = log.Close()
	}
	return nil
}

// clientIn parses "client=IP:PORT ...", in which an IPv6 address has no brackets.
func clientIn(line string) (netip.Addr, bool) {
	field, _, _ := strings.Cut(line, " ")
	address, found := strings.CutPrefix(field, "client=")
	ip, err := netip.ParseAddr(address[:max(0, strings.LastIndexByte(address, ':'))])
	return ip, found && err == nil
}
