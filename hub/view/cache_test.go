package view

import (
	"bytes"
	"crypto/aes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"k8s.io/apiserver/pkg/storage/value"
	aestransformer "k8s.io/apiserver/pkg/storage/value/encrypt/aes"

	"tripod.dev/tripod/hub/api/search"
	"tripod.dev/tripod/hub/cryptfile"
)

// ring is the hub's transformer with keys of these names; the first encrypts.
func ring(names ...string) value.Transformer {
	var keys []value.PrefixTransformer
	for _, name := range names {
		block, _ := aes.NewCipher(fmt.Appendf(nil, "%32s", name))
		gcm, _ := aestransformer.NewGCMTransformer(block)
		keys = append(keys, value.PrefixTransformer{Prefix: []byte(name + ":"), Transformer: gcm})
	}
	return value.NewPrefixTransformers(nil, keys...)
}

func kept(t *testing.T) Config {
	return Config{Folder: filepath.Join(t.TempDir(), "view"), Keys: ring("first")}
}

// restarted is the member after a kill and a minute.
func (f *fleet) restarted() *fleet {
	f.closeFiles()
	again := newFleet(f.t, f.View.config)
	again.clock.SetTime(f.clock.Now().Add(time.Minute))
	again.began = again.clock.Now()
	again.Load(f.t.Context())
	f.t.Cleanup(again.closeFiles)
	return again
}

func TestAfterARestartTheViewIsThereWithItsAgeAndItsPast(t *testing.T) {
	f, north, _ := bank(t, kept(t))
	for i := range 200 { // enough for a dictionary
		north.put(podResource, "many", fmt.Sprint("p", i), nil, map[string]any{"text": strings.Repeat("confidential ", 20)})
	}
	f.upkeep(t.Context())
	north.sync()
	f.upkeep(t.Context())
	f.clock.Step(time.Minute)
	north.remove(podResource, "web", "front-0")
	north.sync()
	f.upkeep(t.Context())
	old := f.version("/api/v1/pods")
	files, _ := filepath.Glob(filepath.Join(f.View.config.Folder, "*"))
	for _, path := range files {
		text, _ := os.ReadFile(path)
		if info, _ := os.Stat(path); info.Mode() != 0o600 || bytes.Contains(text, []byte("confidential")) || bytes.Contains(text, []byte("north")) {
			t.Errorf("%s has mode %v, or plain text", path, info.Mode())
		}
	}

	f = f.restarted()
	_, header, list := f.fetch("/api/v1/pods", plain)
	if len(files) != 3 || len(names(list)) != 202 || header.Get(AgesHeader) != "north=1m0s, south=1m0s" {
		t.Errorf("%d files, %d pods, ages %s", len(files), len(names(list)), header.Get(AgesHeader))
	}
	if then := f.search("image=nginx&asOf=90s"); hits(then) != "north/front-0" || then.Clusters[0].Reason != "" {
		t.Errorf("the past has %s, %+v", hits(then), then.Clusters)
	}
	if f.search("fieldSelector=text!=").Total != 200 || ask[search.Digests](f, "/digests").Items[0].State != search.Unproven {
		t.Error("objects are not unpacked as they were, or count as proved")
	}
	before := f.version("/api/v1/pods")
	north.view = f.View
	north.connect()
	north.sync()
	if after := f.version("/api/v1/pods"); after != before {
		t.Errorf("a cluster that has not changed causes events: %s, %s, %s", old, before, after)
	}
}

func TestADamagedFileCostsOnlyItself(t *testing.T) {
	f, north, _ := bank(t, kept(t))
	f.upkeep(t.Context())
	f.clock.Step(time.Minute)
	north.remove(podResource, "web", "front-0")
	north.sync()
	f.upkeep(t.Context())
	path := filepath.Join(f.View.config.Folder, fileName(podResource))
	whole, _ := os.ReadFile(path)
	outcomes := map[string]bool{}
	for at := 0; at < len(whole); at += 23 {
		flipped := bytes.Clone(whole)
		flipped[at] ^= 0x40
		for _, damaged := range [][]byte{whole[:at], flipped} {
			if err := os.WriteFile(path, damaged, 0o600); err != nil {
				t.Fatal(err)
			}
			result := f.restarted().search("cluster=north&name=*-0,ledger")
			outcomes[fmt.Sprint(hits(result), " ", result.Clusters[0].AgeSeconds)] = true
		}
	}
	// A deletion whose mark is lost shows, with the age of the mark before.
	for _, possible := range []string{"north/ledger 60", "north/ledger-0 north/front-0 north/ledger 120", "north/ledger-0 north/ledger 120"} {
		if !outcomes[possible] {
			t.Errorf("no damage has led to %q", possible)
		}
		delete(outcomes, possible)
	}
	if len(outcomes) > 0 {
		t.Errorf("damage has led to %v", outcomes)
	}
}

func TestAFullDiskIsLeftToTheStoreAndUsedAgainLater(t *testing.T) {
	f, north, _ := bank(t, kept(t))
	f.upkeep(t.Context())
	room = func(string, int64) error { return errors.New("the disk is full") }
	north.put(podResource, "pay", "new", nil, nil)
	north.sync()
	f.upkeep(t.Context())
	f.clock.Step(retryAfter)
	f.upkeep(t.Context())
	room = cryptfile.Room
	if left, _ := os.ReadDir(f.View.config.Folder); len(left) != 0 || hits(f.search("name=new")) != "north/new" {
		t.Errorf("files: %v; found: %s", left, hits(f.search("name=new")))
	}
	f.clock.Step(retryAfter)
	f.upkeep(t.Context())
	if got := hits(f.restarted().search("name=new")); got != "north/new" {
		t.Errorf("found %q", got)
	}
}

func TestFilesFollowTheHubsKeys(t *testing.T) {
	f, _, _ := bank(t, kept(t))
	f.upkeep(t.Context())
	f.View.config.Keys = ring("second", "first")
	f.upkeep(t.Context())
	f.View.config.Keys = ring("second")
	if total := f.restarted().search("").Total; total != 6 {
		t.Errorf("%d objects are left after a rotation", total)
	}
	f.View.config.Keys = ring("another hub's")
	if total := f.restarted().search("").Total; total != 0 {
		t.Errorf("%d objects are read without the key", total)
	}
}

func TestAClusterThatLeftTakesItsPastOffTheDisk(t *testing.T) {
	config, expected := kept(t), []string{"north", "south"}
	config.Expected = func() []string { return expected }
	f, _, _ := bank(t, config)
	f.upkeep(t.Context())
	f, expected = f.restarted(), expected[:1]
	f.upkeep(t.Context())
	expected = nil
	if result := f.restarted().search("asOf=90s"); strings.Contains(fmt.Sprint(result), "south") || result.Total == 0 {
		t.Errorf("got %+v", result)
	}
}

func TestTheFilesDoNotGrowWithTime(t *testing.T) {
	config := kept(t)
	config.PastBytes = 16 << 10
	f, north, _ := bank(t, config)
	defer f.closeFiles()
	for i := range 3000 {
		north.deploy("pay", "ledger", i)
		if north.sync(); i%20 == 0 {
			f.upkeep(t.Context())
		}
	}
	if info, err := os.Stat(filepath.Join(config.Folder, fileName(deployResource))); err != nil || info.Size() > 3*config.PastBytes+slackBytes {
		t.Errorf("%+v, %v", info, err)
	}
}

func TestALostChangeIsFoundByTheDigestAndMended(t *testing.T) {
	var asked []string
	f, north, _ := bank(t, Config{ReadAgain: func(cluster string) { asked = append(asked, cluster) }})
	state := func() string { return ask[search.Digests](f, "/digests?kind=pods&cluster=north").Items[0].State }
	pods := podResource.GroupVersionResource
	north.remove(podResource, "web", "front-0")
	_, north.cursors[pods], _ = north.journals[pods].Next(north.cursors[pods], north.limit)
	for range 2 {
		north.put(podResource, "pay", "new", nil, nil)
		north.sync()
	}
	if state() != search.Differs || len(asked) != 1 {
		t.Fatalf("the state is %s; read again: %v", state(), asked)
	}
	clear(north.cursors)
	if north.sync(); state() != search.Equal || f.search("name=front-0").Total != 0 {
		t.Errorf("the state is %s", state())
	}
}
