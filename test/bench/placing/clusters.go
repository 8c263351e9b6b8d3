package placing

import (
	"cmp"
	"context"
	"log/slog"
	"net"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/hub/identity"
	"tripod.dev/tripod/member-agent/session"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
	"tripod.dev/tripod/test/bench/api"
	"tripod.dev/tripod/test/multikind/center/pki"
)

const manyClusters = 100

// measureClusters sends one change to the real sessions of a hundred agents, which apply nothing,
// beside one change to a hundred watches of the cluster. The last arrival counts.
func (b *bench) measureClusters(ctx context.Context) error {
	row := b.row(manyClusters, "-clusters")
	if !b.wantsQuantiles(row) {
		return nil
	}
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	authority, err := api.HubAuthority(b.Folder)
	if err != nil {
		return err
	}
	object, _, err := b.burst(ctx, b.direct, 1, 1)
	if err != nil {
		return err
	}
	events, template := newCounter(), ""
	_, err = events.time(ctx, 2*manyClusters, func() (err error) {
		template, err = b.team(ctx, b.placed, "far", oneConfigMap)
		return cmp.Or(err, each(manyClusters, 1, func(i int) error {
			return cmp.Or(b.joinListener(ctx, authority, i, events), b.watchOne(ctx, object, events))
		}))
	})
	if err == nil {
		err = b.compare(ctx, comparison{
			row: row, peer: "watches of kube-apiserver", events: events, eventsPerChange: manyClusters,
			ours: &series{way: b.placed, namespace: template}, theirs: &series{way: b.direct, namespace: object},
		})
	}
	return cmp.Or(err, b.placed.DeleteAllOf(ctx, &v1alpha1.Cluster{}, client.MatchingLabels(ours)))
}

func (b *bench) joinListener(ctx context.Context, authority *pki.Authority, i int, events *counter) error {
	cluster := &v1alpha1.Cluster{ObjectMeta: named("", i), Spec: v1alpha1.ClusterSpec{
		Region: "far", Center: "far", Admission: v1alpha1.AdmissionAccepted, Access: v1alpha1.ClusterAccess{Mode: v1alpha1.AccessTunnel},
	}}
	pair, err := authority.Issue(cluster.Name, pki.Request{CommonName: identity.Agent(cluster.Name), Organizations: []string{identity.OrganisationAgents}})
	if err := cmp.Or(err, b.placed.Create(ctx, cluster)); err != nil {
		return err
	}
	secure, err := rest.TLSConfigFor(&rest.Config{TLSClientConfig: rest.TLSClientConfig{CAData: b.Hub.Config.CAData,
		CertData: pair.Certificate, KeyData: pair.Key}})
	if err != nil {
		return err
	}
	sessions, err := session.New(session.Config{
		Members: []string{b.memberAfterLeader(i).Sessions()}, Replica: agentReplica, TLS: secure,
		Receiver: api.IdleAgent{}, Orders: listener{events}, Logger: slog.New(slog.DiscardHandler),
		Heartbeat: func() *agentv1.Heartbeat { return &agentv1.Heartbeat{Active: true, Observable: true} },
	})
	if err == nil {
		go func() { _ = sessions.Run(ctx) }()
	}
	return err
}

// watchOne has a connection of its own.
func (b *bench) watchOne(ctx context.Context, namespace string, events *counter) error {
	config := b.Cluster.Unlimited("")
	config.Dial = (&net.Dialer{}).DialContext
	cluster, err := kubernetes.NewForConfig(config)
	if err != nil {
		return err
	}
	watch, err := cluster.CoreV1().ConfigMaps(namespace).Watch(ctx, metav1.ListOptions{})
	if err == nil {
		go func() {
			for range watch.ResultChan() {
				events.add()
			}
		}()
	}
	return err
}

// listener counts the objects that it is told.
type listener struct{ events *counter }

// Buckets implements session.Orders.
func (listener) Buckets() []uint64 { return nil }

// Change implements session.Orders.
func (l listener) Change(changes *agentv1.DesiredChanges) bool {
	for range changes.GetOrders().GetObjects() {
		l.events.add()
	}
	return true
}

// Tell implements session.Orders.
func (listener) Tell(context.Context, func(*agentv1.ObjectOutcomes) error) error { return nil }

// TellWhole implements session.Orders.
func (listener) TellWhole(context.Context, func(*agentv1.AppliedStatus) error) error { return nil }
