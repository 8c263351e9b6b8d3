package releasebench

import (
	"bytes"
	"context"
	_ "embed"
	"errors"
	"fmt"
	"net"
	"path/filepath"
	"strings"
	"text/template"
	"time"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/test/bench/report"
	"tripod.dev/tripod/test/bench/report/stats"
	"tripod.dev/tripod/test/multikind/internal/hostapp"
	"tripod.dev/tripod/test/multikind/internal/httpload"
	"tripod.dev/tripod/test/multikind/internal/webapp"
	"tripod.dev/tripod/test/multikind/lab"
)

const (
	// requiredHostReleases is the sample size that the goal of the row hosts/failed refers to.
	requiredHostReleases  = 20
	hostRequestsPerSecond = 50
	peerProxyPort         = "8090"
)

//go:embed ansible.yaml
var ansibleManifests string

// measureHosts releases three hosts and three pods together, and then compares rollbacks on the hosts with Ansible's.
func (b *bench) measureHosts(ctx context.Context, _ system) (rows []report.Row, err error) {
	hosts, err := hostapp.StartHosts(ctx, b.fleet.Lab, 3)
	defer func() { err = errors.Join(err, hosts.Remove(context.WithoutCancel(ctx))) }()
	if err := errors.Join(err, hostapp.LoadImages(ctx, b.fleet.Lab, "v1", "v2")); err != nil {
		return nil, err
	}
	web := b.env.NewApp(webapp.App{Clusters: []string{canaryCluster}, Replicas: 3})
	shop := &hostapp.App{Hosts: hosts, Helm: filepath.Join(b.Lab.BinDir, "helm"),
		App: b.env.NewApp(webapp.App{Namespace: web.Namespace, Name: "shop", Kind: "StatefulSet", Clusters: web.Clusters, RouteMode: "Nearest"})}
	defer func() {
		if err != nil {
			b.logf("%v\n%s", err, shop.Diagnostics(ctx))
		}
		err = errors.Join(err, web.Remove(ctx), web.RemoveFromClusters(ctx))
	}()
	if err := errors.Join(tripod{}.deploy(ctx, web), shop.Deploy(ctx)); err != nil {
		return nil, err
	}
	failed, err := b.releaseHostsAndPods(ctx, shop, web)
	if err != nil {
		return []report.Row{failed}, err
	}
	rollback, err := b.compareRollbacks(ctx, shop)
	if err != nil {
		return []report.Row{failed}, err
	}
	return []report.Row{failed, rollback}, nil
}

func otherVersion(version string) string { return map[string]string{"v1": "v2", "v2": "v1"}[version] }

func (b *bench) releaseHostsAndPods(ctx context.Context, shop *hostapp.App, web *webapp.App) (_ report.Row, err error) {
	load := httpload.Start(context.WithoutCancel(ctx), hostRequestsPerSecond, shop.Gateway(canaryCluster), web.Gateway(canaryCluster))
	finished := 0
	for err == nil && finished < b.HostReleases {
		shop.Version, web.Version = otherVersion(shop.Version), otherVersion(web.Version)
		if err = errors.Join(shop.Edit(ctx), web.EditWorkload(ctx)); err == nil {
			_, err = releaseHosts(ctx, shop, web)
		}
		if err == nil {
			finished++
		}
		b.logf("finished release %d of %d on hosts and pods; requests: %v", finished, b.HostReleases, load.Results().Err())
	}
	results := load.Stop()
	return report.Row{Bench: "failed", Ours: float64(len(results.Failed())), Unit: "requests", Better: report.Lower, Rounds: finished, Goal: new(0.0),
		Incomplete: finished < requiredHostReleases, Counts: map[string]int{"sent": len(results)}}, err
}

// releaseHosts returns the time from the creation of an order to its end, and confirms that the hosts run the version.
func releaseHosts(ctx context.Context, shop *hostapp.App, others ...*webapp.App) (time.Duration, error) {
	start := time.Now()
	order, err := webapp.StartOrder(ctx, "stages: [{name: all}]", append(others, shop.App)...)
	if err == nil {
		err = order.AwaitPhase(ctx, v1alpha1.ReleaseSucceeded, "")
	}
	if err != nil {
		return 0, err
	}
	for host := range shop.Hosts.VMs {
		err = errors.Join(err, shop.CheckVersion(ctx, host, shop.Version))
	}
	return order.Status.FinishedAt.Sub(start), err
}

// compareRollbacks lets each system return the hosts to a version that they have unpacked, under the same load.
func (b *bench) compareRollbacks(ctx context.Context, shop *hostapp.App) (row report.Row, _ error) {
	var ours []float64
	load := httpload.Start(ctx, hostRequestsPerSecond, shop.Gateway(canaryCluster))
	defer load.Stop()
	for range b.Rounds {
		shop.Version = otherVersion(shop.Version)
		err := shop.AwaitPlacement(ctx, "its previous revision", func(s v1alpha1.PlacementStatus) bool {
			shop.Revision = s.Release.PreviousRevision
			return s.Release.Order == nil
		})
		took, releaseErr := releaseHosts(ctx, shop)
		if err := errors.Join(err, releaseErr); err != nil {
			return row, err
		}
		ours = append(ours, took.Seconds())
	}
	if err := load.Stop().Err(); err != nil {
		return row, err
	}
	theirs, err := b.rollBackWithAnsible(ctx, shop)
	b.logf("the rollbacks on hosts took %.1f s, and Ansible's %.1f s", ours, theirs)
	if err != nil {
		return row, err
	}
	return report.Row{Bench: "rollback/p50", Ours: stats.Median(ours), Unit: "s", Better: report.Lower, Rounds: len(ours),
		Peer: "Ansible 2.14 with serial: 1, behind HAProxy", Theirs: stats.Median(theirs), Goal: new(stats.Median(theirs))}, nil
}

// rollBackWithAnsible first stops the chart's pods, which would undo its changes.
func (b *bench) rollBackWithAnsible(ctx context.Context, shop *hostapp.App) (seconds []float64, err error) {
	var manifests bytes.Buffer
	err = template.Must(template.New("").Parse(ansibleManifests)).Execute(&manifests, map[string]any{
		"Namespace": shop.Namespace, "KnownHosts": shop.Hosts.KnownHosts(), "Addresses": shop.Hosts.Addresses(), "Image": hostapp.Image("v1"), "Port": peerProxyPort,
	})
	inCluster := []string{"--context", lab.DirectContext(canaryCluster), "-n", shop.Namespace}
	_, scaleErr := b.fleet.Kubectl(ctx, nil, "--context", "hub", "-n", shop.Namespace, "scale", "statefulset/"+shop.Name, "--replicas=0")
	_, applyErr := b.fleet.Kubectl(ctx, &manifests, append(inCluster, "apply", "-f", "-")...)
	request := httpload.Request{Address: net.JoinHostPort(b.env.Address(canaryCluster), peerProxyPort)}
	if err := errors.Join(err, scaleErr, applyErr, b.env.Await(ctx, func(ctx context.Context) error { return request.Send(ctx, 3).Err() })); err != nil {
		return nil, err
	}
	load := httpload.Start(ctx, hostRequestsPerSecond, request)
	defer load.Stop()
	for range b.Rounds {
		shop.Version = otherVersion(shop.Version)
		_, digest, err := hostapp.Artifact(shop.Version)
		start := time.Now()
		_, playErr := b.fleet.Kubectl(ctx, nil, append(inCluster, "exec", "ansible", "--", "ansible-playbook", "/peer/playbook.yaml",
			"--inventory", strings.Join(shop.Hosts.Addresses(), ","), "--extra-vars", "digest="+digest)...)
		if seconds = append(seconds, time.Since(start).Seconds()); err != nil || playErr != nil {
			return nil, errors.Join(err, playErr)
		}
		if got := webapp.CountBy(request.Send(ctx, 9), hostapp.HeaderVersion); got[shop.Version] != 9 {
			return nil, fmt.Errorf("after Ansible's rollback to %s, the hosts serve %v", shop.Version, got)
		}
	}
	b.logf("requests during Ansible's rollbacks: %v", load.Stop().Err())
	return seconds, nil
}
