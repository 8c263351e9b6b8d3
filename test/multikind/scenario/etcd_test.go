package scenario

import (
	"context"
	"fmt"
	"net"
	"os"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/test/bench/report"
	"tripod.dev/tripod/test/multikind/fault"
	"tripod.dev/tripod/test/multikind/machine"
)

const (
	mirroredEtcdProcess = "mirrored-etcd"
	mirroredEtcdObjects = `
apiVersion: tripod.dev/v1alpha1
kind: Dataset
metadata: {name: registry, namespace: %[1]s}
spec:
  driver: etcd
  protection: Asynchronous
  members:
  - {cluster: %[2]s, link: Asynchronous, address: "%[3]s", parameters: {prefix: /services/, clientRole: clients}}
  - {cluster: %[4]s, link: Asynchronous, address: "%[5]s", parameters: {prefix: /services/, clientRole: clients}}
---
apiVersion: tripod.dev/v1alpha1
kind: Application
metadata: {name: registry, namespace: %[1]s}
spec:
  datasets: [registry]
  failover: {withinRegion: Approval, acrossRegions: Approval, holdSeconds: 1}
`
)

// S24: a service registry in etcd has its home in the remote center, and is mirrored to the center of the ledger's primary.
func TestS24AnEtcdMirrorResumesAndMoves(t *testing.T) {
	f, ctx := fleet(t), t.Context()
	home := remoteCenter
	away, ledgerStandby, _ := f.pair(t)
	noError(t, f.LeadFrom(ctx, away))
	for _, c := range []string{away, ledgerStandby} {
		f.inject(t, fault.Fault{Kind: fault.Delay, Center: home, Peer: c, Latency: fault.Latency{RoundTrip: 30 * time.Millisecond}})
		t.Cleanup(func() { f.Inject(context.WithoutCancel(ctx), fault.Fault{Kind: fault.Delay, Center: home, Peer: c}) })
	}
	e := deployMirroredEtcd(t, f, home, away)

	// The mirror is down while the source deletes a key and compacts its history.
	f.inject(t, fault.Fault{Kind: fault.Kill, Process: mirroredEtcdProcess, Center: away})
	e.do(home, clientv3.OpDelete("/services/old"))
	_, err := e.login(home, "root").Compact(ctx, e.do(home, clientv3.OpPut("/services/new", "1")).Put().Header.Revision)
	noError(t, err)
	e.start(away)
	e.until("the difference is mirrored", func() bool { keys := e.keys(away); return keys["new"] && !keys["old"] })
	e.awaitStreaming(home, away)

	w := e.startWriters(home, away)
	e.complete(f.order(t, "drill", e.application(), "--in", away))
	e.do(away, clientv3.OpPut("/services/new", "tampered"))
	e.verify(2, `key "/services/new": the key's value or lease differs`)
	e.do(away, clientv3.OpPut("/services/new", "1"))
	e.verify(0, "Equal")

	e.complete(f.order(t, "switchover", e.application(), "--to", away))
	e.awaitStreaming(away, home)
	e.until("clients write in "+away, func() bool { return w.latest.Load() == away })
	w.stop()
	old, now := w.acknowledged[home], w.acknowledged[away]
	if len(old) == 0 || old[len(old)-1].sent.After(now[0].answered) {
		t.Fatalf("%s has acknowledged no write, or one after %s began", home, away)
	}
	report.Row{Bench: "mirror/switchover/pause", Ours: now[0].answered.Sub(old[len(old)-1].answered).Seconds(), Goal: new(1.0), Unit: "s",
		Better: report.Lower}.Print(os.Stdout)
	report.Row{Bench: "mirror/switchover/lost", Ours: float64(e.lost(w, away)), Goal: new(0.0), Unit: "writes", Better: report.Lower}.Print(os.Stdout)

	plan := must(t)(f.create(t, `{apiVersion: tripod.dev/v1alpha1, kind: RecoveryPlan, metadata: {generateName: etcd-},
spec: {use: Ordered, applications: {names: [{namespace: pay, name: ledger}, {namespace: %s, name: registry}]}}}`, e.namespace))
	t.Cleanup(func() { drop(t, f, "hub", "recoveryplan/"+plan) })
	must(t)(f.atHub(t, "wait", "recoveryplan/"+plan, "--for", "jsonpath={.status.observedGeneration}=1"))
	e.complete(f.order(t, "switchover", "--from-center", away, "--plan", plan))
	f.awaitPrimary(t, ledgerStandby)
	e.awaitStreaming(home, away)
	f.settled(t, away, ledgerStandby)

	f.inject(t, fault.Fault{Kind: fault.PowerOff, Center: home})
	run := e.awaitFailover()
	e.approve(run)
	f.comesTo(t, run.Name, v1alpha1.RunPaused, "cannot prove that the old primary has stopped")
	for _, person := range e.people {
		e.as(person, "attest", run.Name, "--powered-off", home)
	}
	f.comesTo(t, run.Name, v1alpha1.RunCompleted)
	_, err = e.login(away, "clients").Put(ctx, "/services/after-the-loss", "1")
	noError(t, err)

	noError(t, f.Repair(ctx))
	e.start(home)
	e.awaitStreaming(away, home)
	e.complete(f.order(t, "failback", e.application()))
	e.awaitStreaming(home, away)
	if e.lost(w, home); !e.keys(home)["after-the-loss"] {
		t.Error("the failback has lost a write")
	}
}

// mirroredEtcd is a dataset with one etcd server in each of two centers. Each user's password is its name.
type mirroredEtcd struct {
	t                     *testing.T
	fleet                 *Fleet
	namespace, home, away string
	people                []string
}

func deployMirroredEtcd(t *testing.T, f *Fleet, home, away string) *mirroredEtcd {
	ctx := t.Context()
	e := &mirroredEtcd{t, f, fmt.Sprintf("etcd-%d", time.Now().Unix()), home, away, f.people(t, "bob", "carol")}
	check := func(_ any, err error) { t.Helper(); noError(t, err) }
	for _, c := range []string{home, away} {
		t.Cleanup(func() {
			f.Inject(context.WithoutCancel(ctx), fault.Fault{Kind: fault.Kill, Process: mirroredEtcdProcess, Center: c})
			drop(t, f, "direct-"+c, "namespace/"+e.namespace)
		})
		e.start(c)
		root := e.login(c, "root")
		for _, name := range []string{"root", "clients"} {
			check(root.RoleAdd(ctx, name))
			check(root.UserAdd(ctx, name, name))
			check(root.UserGrantRole(ctx, name, name))
		}
		check(root.AuthEnable(ctx))
		check(f.Kubectl(ctx, strings.NewReader(fmt.Sprintf(scribeNamespace, e.namespace)), "--context", "direct-"+c, "create", "-f", "-"))
		check(f.Kubectl(ctx, nil, "--context", "direct-"+c, "-n", e.namespace, "create", "secret", "generic", "registry-credentials",
			"--from-literal=username=root", "--from-literal=password=root", "--from-literal=insecure-transport=true"))
	}
	e.do(home, clientv3.OpPut("/services/old", "1"))
	check(f.atHub(t, "create", "namespace", e.namespace))
	t.Cleanup(func() {
		f.retire(context.WithoutCancel(ctx), t, e.namespace)
		drop(t, f, "hub", "namespace/"+e.namespace)
	})
	check(f.create(t, mirroredEtcdObjects, e.namespace, home, e.address(home), away, e.address(away)))
	if e.awaitStreaming(home, away); !e.keys(away)["old"] {
		t.Fatal("the first copy lacks a key")
	}
	return e
}

func (e *mirroredEtcd) application() string { return e.namespace + "/registry" }

func (e *mirroredEtcd) address(center string) string {
	return net.JoinHostPort(e.fleet.address(center), "7379")
}

// start returns when etcd listens. It repeats the request, because the lab may still list a killed process as running.
func (e *mirroredEtcd) start(center string) {
	url, peer := "http://"+e.address(center), "http://127.0.0.1:7380"
	process := machine.Process{Name: mirroredEtcdProcess, Argv: []string{machine.BinDir + "/kubernode", "etcd", "--data-dir=/var/lib/" + e.namespace,
		"--listen-client-urls=" + url, "--advertise-client-urls=" + url, "--listen-peer-urls=" + peer, "--initial-advertise-peer-urls=" + peer,
		"--initial-cluster=default=" + peer, "--initial-cluster-token=" + center, "--bcrypt-cost=4", "--log-level=error"}}
	e.until("etcd listens in "+center, func() bool {
		noError(e.t, e.fleet.Lab.Start(e.t.Context(), center, process))
		conn, err := net.DialTimeout("tcp", e.address(center), time.Second)
		return err == nil && conn.Close() == nil
	})
}

func (e *mirroredEtcd) until(what string, reached func() bool) {
	e.t.Helper()
	noError(e.t, e.fleet.await(e.t.Context(), time.Minute, what, func(context.Context) (string, error) {
		if reached() {
			return "", nil
		}
		return "not yet", nil
	}))
}

func (e *mirroredEtcd) login(center, user string) *clientv3.Client {
	e.t.Helper()
	c, err := clientv3.New(clientv3.Config{Endpoints: []string{e.address(center)}, Username: user, Password: user, DialTimeout: time.Minute, Logger: zap.NewNop()})
	noError(e.t, err)
	e.t.Cleanup(func() { c.Close() })
	return c
}

func (e *mirroredEtcd) do(center string, op clientv3.Op) clientv3.OpResponse {
	e.t.Helper()
	root := e.login(center, "root")
	defer root.Close()
	r, err := root.Do(e.t.Context(), op)
	noError(e.t, err)
	return r
}

func (e *mirroredEtcd) keys(center string) map[string]bool {
	keys := map[string]bool{}
	for _, kv := range e.do(center, clientv3.OpGet("/services/", clientv3.WithPrefix())).Get().Kvs {
		keys[strings.TrimPrefix(string(kv.Key), "/services/")] = true
	}
	return keys
}

// awaitStreaming waits until the replica is a target for the next move, and reports its lag.
func (e *mirroredEtcd) awaitStreaming(primary, replica string) {
	e.t.Helper()
	noError(e.t, e.fleet.await(e.t.Context(), time.Minute, replica+" mirrors "+primary, func(ctx context.Context) (string, error) {
		d := &v1alpha1.Dataset{}
		api, err := e.fleet.API(e.home)
		if err == nil {
			err = api.Get(ctx, client.ObjectKey{Namespace: e.namespace, Name: "registry"}, d)
		}
		if m := memberOf(d, replica); err != nil || d.Status.Phase == v1alpha1.DatasetSteady && stateIs(d, primary, v1alpha1.StateRunning) &&
			stateIs(d, replica, v1alpha1.StateStreaming) && m.Copy == v1alpha1.CopyWhole && m.HeldSince == nil && m.LagSeconds != nil {
			return "", err
		}
		return fmt.Sprintf("it is %s at epoch %d: %+v", d.Status.Phase, d.Status.Epoch, d.Status.Members), nil
	}))
}

func (e *mirroredEtcd) verify(code int, text string) {
	e.t.Helper()
	cmd := e.fleet.prepare(e.t.Context(), "tripodctl", "verify", e.application())
	if said, err := cmd.CombinedOutput(); cmd.ProcessState.ExitCode() != code || !strings.Contains(string(said), text) {
		e.t.Fatalf("want exit code %d and %q, got %v: %s", code, text, err, said)
	}
}

func (e *mirroredEtcd) as(person string, arguments ...string) {
	e.t.Helper()
	must(e.t)(e.fleet.Tripodctl(e.t.Context(), append(arguments, "--kubeconfig", person, "--hub", e.fleet.address(e.away))...))
}

func (e *mirroredEtcd) approve(run *v1alpha1.RecoveryRun) {
	e.t.Helper()
	arguments := []string{"approve", run.Name}
	if loss := run.Status.Loss; loss != nil && loss.Possible {
		arguments = append(arguments, "--accept-loss", strconv.FormatInt(loss.Seconds, 10))
	}
	e.as(e.people[0], arguments...)
}

// complete approves a run if it asks for that, and waits until it has completed.
func (e *mirroredEtcd) complete(name string) {
	e.t.Helper()
	approved := false
	noError(e.t, e.fleet.await(e.t.Context(), time.Minute, name+" is Completed", func(ctx context.Context) (string, error) {
		run, err := e.fleet.recoveryRun(ctx, name)
		if err != nil || run.Status.Phase == v1alpha1.RunCompleted {
			return "", err
		}
		if run.Status.Timeline.AwaitingSince != nil && !approved {
			e.approve(run)
			approved = true
		}
		return fmt.Sprintf("it is %s: %s", run.Status.Phase, run.Status.Message), nil
	}))
}

// awaitFailover returns the run that the hub creates after a loss, which must show a bound for the data loss.
func (e *mirroredEtcd) awaitFailover() (found *v1alpha1.RecoveryRun) {
	e.t.Helper()
	e.until("a failover awaits approval", func() bool {
		var runs v1alpha1.RecoveryRunList
		if api, err := e.fleet.API(e.home); err == nil && api.List(e.t.Context(), &runs) == nil {
			for _, run := range runs.Items {
				if run.Spec.Application.Namespace == e.namespace && run.Status.Phase == v1alpha1.RunAwaitingApproval {
					found = &run
				}
			}
		}
		return found != nil
	})
	if loss := found.Status.Loss; loss == nil || !loss.Possible || loss.Extent == v1alpha1.LossUnknown {
		e.t.Fatalf("the run shows no bound: %+v", loss)
	} else if loss.Bytes != 0 || strings.Contains(loss.Message, "bytes") {
		e.t.Errorf("the run shows revisions as bytes: %+v", loss)
	}
	return found
}

// etcdWriters keep trying both centers. acknowledged may be read after stop has returned.
type etcdWriters struct {
	stop         func()
	latest       atomic.Value
	acknowledged map[string][]etcdWrite
}

type etcdWrite struct {
	key            string
	sent, answered time.Time
}

func (e *mirroredEtcd) startWriters(centers ...string) *etcdWriters {
	ctx, cancel := context.WithCancel(e.t.Context())
	var work sync.WaitGroup
	var mu sync.Mutex
	w := &etcdWriters{stop: func() { cancel(); work.Wait() }, acknowledged: map[string][]etcdWrite{}}
	for _, center := range centers {
		c := e.login(center, "clients")
		work.Go(func() {
			pace := time.NewTicker(20 * time.Millisecond)
			defer pace.Stop()
			for n := 0; ctx.Err() == nil; n++ {
				key, sent := fmt.Sprintf("%s-%d", center, n), time.Now()
				if _, err := c.Put(ctx, "/services/"+key, "1"); err == nil {
					mu.Lock()
					w.acknowledged[center] = append(w.acknowledged[center], etcdWrite{key, sent, time.Now()})
					mu.Unlock()
					w.latest.Store(center)
				}
				<-pace.C
			}
		})
	}
	e.t.Cleanup(w.stop)
	return w
}

// lost fails the test if a center lacks acknowledged writes, and returns their number.
func (e *mirroredEtcd) lost(w *etcdWriters, center string) (lost int) {
	held := e.keys(center)
	for _, writes := range w.acknowledged {
		for _, write := range writes {
			if !held[write.key] {
				lost++
			}
		}
	}
	if lost > 0 {
		e.t.Errorf("%s lacks %d acknowledged writes", center, lost)
	}
	return lost
}
