package scenario

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/test/manual"
	"tripod.dev/tripod/test/multikind/fault"
	"tripod.dev/tripod/test/multikind/internal/hostapp"
	"tripod.dev/tripod/test/multikind/lab"
)

// singletonUnit is enabled, so only the manual's condition keeps a boot from starting it.
const singletonUnit = `
cat >/etc/systemd/system/settlement.service <<'EOF'
[Service]
User=deploy
ExecStart=/usr/bin/python3 -m http.server 9000 --directory /home/deploy
[Install]
WantedBy=multi-user.target
EOF
systemctl --quiet enable settlement.service
`

const singletonObjects = `
apiVersion: v1
kind: Namespace
metadata: {name: batch}
---
apiVersion: tripod.dev/v1alpha1
kind: Dataset
metadata: {name: settlement, namespace: batch}
spec:
  driver: hook
  protection: Asynchronous
  stateless: true
  members:
  - {cluster: north-1, link: Asynchronous, host: vm-1, address: "%s:9000", parameters: {hook: settlement}}
  - {cluster: north-2, link: Asynchronous, host: vm-2, address: "%s:9000", parameters: {hook: settlement}}
---
apiVersion: tripod.dev/v1alpha1
kind: Application
metadata: {name: settlement, namespace: batch}
spec: {datasets: [settlement], failover: {holdSeconds: 1}}
---
apiVersion: tripod.dev/v1alpha1
kind: RecoveryPlan
metadata: {name: batch}
spec: {applications: {names: [{namespace: batch, name: settlement}]}}
`

type singletonFleet struct {
	*Fleet
	t   *testing.T
	vms []*lab.VM
	// approver is the kubeconfig of a user other than the requester.
	approver string
}

func TestS218ASingletonOnHostsNeverRunsTwice(t *testing.T) {
	f := fleet(t)
	hosts, people := f.startHosts(t, 2), f.people(t, "bob", "carol")
	s := singletonFleet{f, t, hosts.VMs, people[0]}
	noError(t, f.LeadFrom(t.Context(), "south-1"))
	s.deploy(hosts)
	s.awaitProtected("north-1")
	defer s.watchForTwoInstances()()

	t.Log(must(t)(f.Tripodctl(t.Context(), "switchover", "batch/settlement", "--to", "north-2", "--plan", "batch", "--pause-limit", "1m")))
	s.awaitProtected("north-2")

	// The host is lost, but its cluster is not.
	noError(t, s.vms[1].PowerOff(t.Context()))
	run := s.failOverUntilAttestation("north-1")
	noError(t, f.Throughout(t.Context(), 3*time.Second, "the standby stays stopped", func(ctx context.Context) (string, error) {
		return strings.Repeat("it runs", len(s.running(ctx))), nil
	}))
	s.attest(run, "vm-2", people)
	noError(t, s.vms[1].PowerOn(t.Context()))
	s.awaitProtected("north-1")

	// The cluster is lost, and the attestation overlooks that its host still runs.
	f.inject(t, fault.Fault{Kind: fault.PowerOff, Center: "north-1"})
	s.attest(s.failOverUntilAttestation("north-2"), "north-1", people)
	noError(t, f.Repair(t.Context()))
	s.awaitProtected("north-2")
}

func (s singletonFleet) deploy(hosts *hostapp.Hosts) {
	t, declared := s.t, map[string]any{}
	for i, vm := range s.vms {
		must(t)(vm.Run(t.Context(), singletonUnit+manual.Commands(t, "singletons", "Prepare the hosts")[0]+"\nsync -f /"))
		declared[fmt.Sprint("north-", i+1)] = map[string]string{"address": vm.Address, "hostKey": hosts.HostKeys[i]}
	}
	hostsJSON, err := json.Marshal(declared)
	noError(t, err)
	config := fmt.Sprintf("apiVersion: v1\nkind: ConfigMap\nmetadata: {name: storage-hooks, namespace: tripod-system}\ndata: {hooks.yaml: %q, key: %q}",
		"hooks: {settlement: {namespaces: [batch], systemd: {dataset: settlement, unit: settlement.service, user: deploy, keyFile: /etc/tripod/hooks/key, hosts: "+
			string(hostsJSON)+"}}}", hosts.PrivateKey)
	for cluster := range declared {
		s.kubectlIn(t, cluster, config, "apply", "-f", "-")
		must(t)(s.agents(t.Context(), cluster, "patch", "deployment/tripod-agent", "--patch", sanHookPatch))
		must(t)(s.agents(t.Context(), cluster, "rollout", "restart", "deployment/tripod-agent"))
		must(t)(s.agents(t.Context(), cluster, "rollout", "status", "deployment/tripod-agent", "--timeout=90s"))
	}
	t.Cleanup(func() {
		drop(t, s.Fleet, "hub", "recoveryplan/batch")
		dropRegisters(t, s.Fleet, "batch")
		for cluster := range declared { // The agents' last epoch would refuse the Dataset of the next round.
			drop(t, s.Fleet, lab.DirectContext(cluster), "-n", v1alpha1.NamespaceSystem, fmt.Sprintf("configmap/tripod-hook-%.10x", sha256.Sum256([]byte("batch/settlement"))))
		}
	})
	objects := fmt.Sprintf(singletonObjects, s.vms[0].Address, s.vms[1].Address)
	must(t)(s.Kubectl(t.Context(), strings.NewReader(objects), "--context", "hub", "apply", "-f", "-"))
}

// running returns the indexes of the hosts that have power and run the unit.
func (s singletonFleet) running(ctx context.Context) (hosts []int) {
	for i, vm := range s.vms {
		if _, err := vm.Run(ctx, "systemctl is-active --quiet settlement.service"); err == nil {
			hosts = append(hosts, i)
		}
	}
	return hosts
}

// watchForTwoInstances asks twice, because the unit may move between the two hosts' answers.
func (s singletonFleet) watchForTwoInstances() (stop func()) {
	ctx, cancel := context.WithCancel(s.t.Context())
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		for ticker := time.NewTicker(200 * time.Millisecond); ctx.Err() == nil; <-ticker.C {
			if first := s.running(ctx); len(first) == 2 && slices.Equal(first, s.running(ctx)) {
				s.t.Error("the singleton runs on both hosts")
				return
			}
		}
	}()
	return func() { cancel(); <-ended }
}

// awaitProtected waits until a cluster's host alone runs the unit and answers, and the other host is its standby.
func (s singletonFleet) awaitProtected(cluster string) {
	s.t.Helper()
	host := slices.Index([]string{"north-1", "north-2"}, cluster)
	noError(s.t, s.await(s.t.Context(), 90*time.Second, "the singleton runs in "+cluster, func(ctx context.Context) (string, error) {
		var d v1alpha1.Dataset
		api, err := s.API()
		if err == nil {
			err = api.Get(ctx, client.ObjectKey{Namespace: "batch", Name: "settlement"}, &d)
		}
		if err != nil {
			return "", err
		}
		follows := slices.ContainsFunc(d.Status.Members, func(m v1alpha1.DatasetMemberStatus) bool {
			return m.State == v1alpha1.StateStreaming && m.Epoch == d.Status.Epoch
		})
		if running := s.running(ctx); d.Status.Primary != cluster || d.Status.Phase != v1alpha1.DatasetSteady || !follows || !slices.Equal(running, []int{host}) {
			return fmt.Sprintf("the hosts %v run it, and the Dataset has the status %+v", running, d.Status), nil
		}
		_, err = s.vms[host].Run(ctx, "curl -sSf localhost:9000")
		return "", err
	}))
}

// failOverUntilAttestation approves the failover, and returns the name of its run when only an attestation can continue it.
func (s singletonFleet) failOverUntilAttestation(target string) (name string) {
	t := s.t
	t.Log(must(t)(s.Tripodctl(t.Context(), "failover", "batch/settlement", "--to", target, "--detach", "--hub", s.address("south-1"))))
	noError(t, s.await(t.Context(), 90*time.Second, "the run asks for an attestation", func(ctx context.Context) (string, error) {
		run, err := s.approveOpenRun(ctx)
		if run == nil {
			return "there is no run", err
		}
		if name = run.Name; run.Status.Reason != v1alpha1.ReasonFenceUnproven {
			return fmt.Sprint(run.Status.Phase, " ", run.Status.Message), err
		}
		t.Log(run.Status.Message)
		return "", err
	}))
	return name
}

// approveOpenRun returns the singleton's unfinished run, or nil.
func (s singletonFleet) approveOpenRun(ctx context.Context) (*v1alpha1.RecoveryRun, error) {
	var runs v1alpha1.RecoveryRunList
	api, err := s.API()
	if err == nil {
		err = api.List(ctx, &runs)
	}
	for _, run := range runs.Items {
		if run.Spec.Application.Name != "settlement" || run.Status.Phase.Finished() {
			continue
		}
		for _, q := range run.Questions() {
			if q.Step != v1alpha1.StepAttest {
				s.t.Log(run.Status.Message)
				_, err = s.Tripodctl(ctx, "approve", run.Name, q.Step, "--kubeconfig", s.approver, "--hub", s.address("south-1"))
			}
		}
		return &run, err
	}
	return nil, err
}

func (s singletonFleet) attest(run, poweredOff string, people []string) {
	for _, person := range people {
		s.t.Log(must(s.t)(s.Tripodctl(s.t.Context(), "attest", run, "--powered-off", poweredOff, "--kubeconfig", person, "--hub", s.address("south-1"))))
	}
	must(s.t)(s.Tripodctl(s.t.Context(), "run", run, "--timeout=1m", "--hub", s.address("south-1")))
}
