package reporter

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"go.uber.org/goleak"
	"google.golang.org/protobuf/proto"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/util/json"
	"k8s.io/client-go/rest"

	agentv1 "tripod.dev/tripod/proto/agent/v1"
	"tripod.dev/tripod/syncer"
	"tripod.dev/tripod/test/leaks"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m, leaks.IgnoreClosingHTTP) }

var (
	configMaps = schema.GroupVersionResource{Version: "v1", Resource: "configmaps"}
	secrets    = schema.GroupVersionResource{Version: "v1", Resource: "secrets"}
	nodesGVR   = schema.GroupVersionResource{Version: "v1", Resource: "nodes"}
	podsGVR    = schema.GroupVersionResource{Version: "v1", Resource: "pods"}
	widgets    = schema.GroupVersionResource{Group: "example.test", Version: "v1", Resource: "widgets"}
	crds       = schema.GroupVersionResource{Group: "apiextensions.k8s.io", Version: "v1", Resource: "customresourcedefinitions"}

	kinds = map[schema.GroupVersionResource]string{
		configMaps: "ConfigMap", secrets: "Secret", nodesGVR: "Node", podsGVR: "Pod", widgets: "Widget",
		crds: "CustomResourceDefinition",
	}
)

// member is a hub member's picture of the cluster.
type member struct {
	mu       sync.Mutex
	objects  map[string]map[string]any
	stale    map[string]map[string]bool
	begun    map[string]int
	ages     map[string]int64
	facts    *agentv1.ClusterFacts
	largest  int // message, in bytes
	messages chan struct{}
	gate     chan struct{}
}

func newMember() *member {
	return &member{
		objects: map[string]map[string]any{}, stale: map[string]map[string]bool{}, begun: map[string]int{},
		ages: map[string]int64{}, messages: make(chan struct{}, 1),
	}
}

func (m *member) send(message *agentv1.AgentMessage) error {
	if m.gate != nil {
		<-m.gate
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.largest = max(m.largest, proto.Size(message))
	if facts := message.GetFacts(); facts != nil {
		m.facts = facts
	}
	if delta := message.GetView(); delta != nil {
		m.take(delta)
	}
	select {
	case m.messages <- struct{}{}:
	default:
	}
	return nil
}

func (m *member) take(delta *agentv1.ViewDelta) {
	resource := delta.Resource.Resource
	m.ages[resource] = delta.AgeMillis
	if delta.SnapshotBegin {
		m.begun[resource]++
		m.stale[resource] = map[string]bool{}
		for name := range m.objects[resource] {
			m.stale[resource][name] = true
		}
	}
	if m.objects[resource] == nil {
		m.objects[resource] = map[string]any{}
	}
	for _, upsert := range delta.Upserts {
		var content map[string]any
		if err := json.Unmarshal(upsert.Object, &content); err != nil {
			panic(err)
		}
		name := (&unstructured.Unstructured{Object: content}).GetName()
		m.objects[resource][name] = content
		delete(m.stale[resource], name)
	}
	for _, key := range delta.Deletes {
		delete(m.objects[resource], key.Name)
	}
	if delta.SnapshotEnd {
		for name := range m.stale[resource] {
			delete(m.objects[resource], name)
		}
	}
}

func (m *member) wait(t *testing.T, what string, holds func() bool) {
	t.Helper()
	deadline := time.After(2 * time.Minute)
	for {
		m.mu.Lock()
		ok := holds()
		m.mu.Unlock()
		if ok {
			return
		}
		select {
		case <-m.messages:
		case <-deadline:
			t.Fatalf("waited in vain until %s: objects %v, ages %v, facts %v", what, m.objects, m.ages, m.facts)
		}
	}
}

func start(t *testing.T, server *apiServer, config Config, members ...*member) *Reporter {
	t.Helper()
	listening := httptest.NewServer(server)
	t.Cleanup(listening.Close)
	config.discovery, config.RESTConfig = server, &rest.Config{Host: listening.URL}
	if config.FactsEvery == 0 {
		config.FactsEvery = 20 * time.Millisecond
	}
	r, err := New(config)
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	var group sync.WaitGroup
	group.Go(func() { _ = r.Run(ctx) })
	for _, m := range members {
		group.Go(func() {
			if err := r.Subscribe(ctx, m.send); !errors.Is(err, context.Canceled) {
				t.Errorf("Subscribe = %v", err)
			}
		})
	}
	t.Cleanup(func() { cancel(); group.Wait() })
	return r
}

func TestEachMemberGetsTheObjectsAndWhatChanges(t *testing.T) {
	server := newAPIServer(configMaps, secrets)
	server.put(configMaps, "a", nil)
	server.put(secrets, "s", map[string]any{"data": map[string]any{"password": "aHVudGVyMg=="}})
	first, second := newMember(), newMember()
	start(t, server, Config{}, first, second)
	for _, m := range []*member{first, second} {
		m.wait(t, "the snapshot is there", func() bool { return m.objects["configmaps"]["a"] != nil && m.objects["secrets"]["s"] != nil })
	}
	first.mu.Lock()
	if diff := cmp.Diff(map[string]any{"password": ""}, first.objects["secrets"]["s"].(map[string]any)["data"]); diff != "" {
		t.Errorf("a secret left the cluster:\n%s", diff)
	}
	first.mu.Unlock()
	server.put(configMaps, "b", map[string]any{"data": map[string]any{"k": "v"}})
	server.record("DELETED", configMaps, "a", nil)
	for _, m := range []*member{first, second} {
		m.wait(t, "the changes are there", func() bool { return m.objects["configmaps"]["a"] == nil && m.objects["configmaps"]["b"] != nil })
		m.mu.Lock()
		if m.begun["configmaps"] != 1 {
			t.Errorf("%d snapshots were sent, want 1", m.begun["configmaps"])
		}
		m.mu.Unlock()
	}
}

func TestANewCustomResourceIsWatchedWhenItsDefinitionAppears(t *testing.T) {
	server := newAPIServer(crds)
	m := newMember()
	start(t, server, Config{RediscoverEvery: time.Hour}, m)
	m.wait(t, "definitions are listed", func() bool { return m.begun["customresourcedefinitions"] == 1 })
	server.put(widgets, "w", nil)
	server.serve(widgets)
	server.put(crds, "widgets.example.test", nil)
	m.wait(t, "the widget is there", func() bool { return m.objects["widgets"]["w"] != nil })
}

func TestAResourceThatCannotBeListedIsNotShownAsEmpty(t *testing.T) {
	server := newAPIServer(configMaps)
	var mended atomic.Bool
	server.intercept = func(w http.ResponseWriter, r *http.Request) bool {
		if mended.Load() || !asksFor(r, "list", "configmaps") {
			return false
		}
		w.WriteHeader(http.StatusServiceUnavailable)
		return true
	}
	server.put(configMaps, "a", nil)
	m := newMember()
	start(t, server, Config{}, m)
	m.wait(t, "the other resources are there", func() bool { return m.begun["nodes"] == 1 && m.begun["pods"] == 1 })
	m.mu.Lock()
	if m.begun["configmaps"] != 0 {
		t.Error("a resource that was never listed was shown")
	}
	m.mu.Unlock()
	mended.Store(true)
	m.wait(t, "the object is there", func() bool { return m.objects["configmaps"]["a"] != nil })
}

func TestAnAPIServerThatIsAwayMakesThePictureOldNotEmpty(t *testing.T) {
	server := newAPIServer(configMaps)
	server.put(configMaps, "a", nil)
	m := newMember()
	r := start(t, server, Config{}, m)
	m.wait(t, "the object is there", func() bool { return m.objects["configmaps"]["a"] != nil })
	resource := r.ledger.listed()[0]
	if resource.Resource != "configmaps" {
		t.Fatalf("got %v", resource)
	}
	server.put(configMaps, "b", nil)
	m.wait(t, "the watch has begun", func() bool { return m.objects["configmaps"]["b"] != nil })
	r.ledger.heard(resource, errors.New("connection refused"))
	m.wait(t, "the age grows", func() bool { return m.ages["configmaps"] > 50 })
	m.mu.Lock()
	if m.objects["configmaps"]["a"] == nil {
		t.Error("the object is gone")
	}
	m.mu.Unlock()
	r.ledger.heard(resource, nil)
	m.wait(t, "the age is 0 again", func() bool { return m.ages["configmaps"] == 0 })
}

func TestFactsCountNodesAndWhatPodsRequest(t *testing.T) {
	server := newAPIServer()
	server.put(nodesGVR, "n1", map[string]any{"status": map[string]any{
		"allocatable": map[string]any{"cpu": "4", "memory": "8Gi"},
		"conditions":  []any{map[string]any{"type": "Ready", "status": "True"}}}})
	server.put(nodesGVR, "n2", map[string]any{"status": map[string]any{
		"allocatable": map[string]any{"cpu": "2500m", "memory": "1Gi"}}})
	putPod := func(name, node, phase string) {
		server.put(podsGVR, name, map[string]any{
			"spec": map[string]any{"nodeName": node, "containers": []any{map[string]any{"name": "c",
				"resources": map[string]any{"requests": map[string]any{"cpu": "100m", "memory": "64Mi"}}}}},
			"status": map[string]any{"phase": phase}})
	}
	putPod("running", "n1", "Running")
	putPod("done", "n1", "Succeeded")
	putPod("waiting", "", "Pending")
	m := newMember()
	start(t, server, Config{}, m)
	m.wait(t, "the facts are there", func() bool { return m.facts != nil })
	m.mu.Lock()
	got := []any{m.facts.Version, m.facts.Nodes, m.facts.ReadyNodes, m.facts.AllocatableCpu, m.facts.AllocatableMemory,
		m.facts.RequestedCpu, m.facts.RequestedMemory, len(m.facts.Resources)}
	m.mu.Unlock()
	want := []any{"v1.36.3", int32(2), int32(1), "6500m", "9Gi", "100m", "64Mi", 2}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Error(diff)
	}
	putPod("running", "n1", "Failed")
	m.wait(t, "the pod's requests are free", func() bool { return m.facts.RequestedCpu == "0" })
}

func TestASlowMemberIsGivenTheNewestStateAndHoldsUpNobody(t *testing.T) {
	server := newAPIServer(configMaps)
	slow, quick := newMember(), newMember()
	slow.gate = make(chan struct{})
	start(t, server, Config{KeepDeletes: 1, Batch: syncer.Limit{Objects: 2, Bytes: 1 << 20}}, slow, quick)
	t.Cleanup(func() { close(slow.gate) }) // before start's, which waits for the members
	has := func(m *member, i int) bool {
		o, ok := m.objects["configmaps"][fmt.Sprint("c", i%7)].(map[string]any)
		return ok && o["data"].(map[string]any)["i"] == fmt.Sprint(i)
	}
	for i := range 300 {
		server.put(configMaps, fmt.Sprint("c", i%7), map[string]any{"data": map[string]any{"i": fmt.Sprint(i)}})
	}
	quick.wait(t, "the quick member has the last state", func() bool { return has(quick, 299) })
	latest := func(m *member) bool { return has(m, 299) && len(m.objects["configmaps"]) == 7 }
	messages := 0
	for !func() bool { slow.mu.Lock(); defer slow.mu.Unlock(); return latest(slow) }() {
		select {
		case slow.gate <- struct{}{}:
		case <-slow.messages: // the message that was let through may have been the last
			continue
		}
		if messages++; messages > 40 {
			t.Fatal("the slow member was sent every state of every object")
		}
	}
}

func TestAPodRequestsWhatTheSchedulerCounts(t *testing.T) {
	p, err := decodePod([]byte(`{"spec":{"overhead":{"cpu":"1m"},"resources":{"requests":{"memory":"64"}},
		"initContainers":[{"restartPolicy":"Always","resources":{"requests":{"cpu":"20m"}}}],
		"containers":[{"resources":{"requests":{"cpu":"300m","memory":"8"}}}]}}`))
	if want := (amount{cpu: 321, memory: 64}); err != nil || p.requests() != want {
		t.Errorf("got %v, %v, want %v", p.requests(), err, want)
	}
}
