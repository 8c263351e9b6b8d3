// Package ceph tests the Ceph storage hook against two real Ceph clusters on loopback. `make test-ceph` runs it.
package ceph

import (
	"bytes"
	"context"
	"errors"
	"flag"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"tripod.dev/tripod/failover/driver"
	"tripod.dev/tripod/test/multikind/kubeapi"
)

var release = flag.String("ceph", "", "the Ceph release to test, 16 or 18")

const (
	callTimeout = 2 * time.Minute
	// waitTimeout covers four status reports of rbd-mirror.
	waitTimeout = 135 * time.Second
)

type scenario struct {
	north, south *site
	// files has only layering, as in Rook's example StorageClass. bulk has Ceph's default features, including the
	// exclusive lock and the object map, and so many objects that a transfer can be interrupted.
	files, bulk *volume
}

func (s *scenario) volumes() []*volume { return []*volume{s.files, s.bulk} }

func TestCeph(t *testing.T) {
	if *release == "" {
		t.Skip("run make test-ceph")
	}
	libraries := installCeph(t, *release)
	north, south := startCluster(t, "north", libraries), startCluster(t, "south", libraries)
	config := kubeapi.Start(t)
	s := &scenario{north: startSite(t, north, config), south: startSite(t, south, config)}
	peer(t, north, south)
	s.files = newVolume(t, "files", s.north, s.south, "--image-feature", "layering")
	s.bulk = newVolume(t, "bulk", s.north, s.south, "--object-size", "16K")

	t.Run("driver test", s.conformance)
	for _, step := range []struct {
		name string
		run  func(*testing.T)
	}{
		{"bootstrap", s.bootstrap},
		{"open image", s.openImage},
		{"rollback", s.rollback},
		{"switchover", s.files.switchOver},
		{"connected failover", s.connectedFailover},
		{"status", s.status},
		{"power loss", s.powerLoss},
		{"split-brain", s.splitBrain},
		{"resync", s.resync},
		{"failback", s.failback},
		{"failover from a running cluster", s.failoverFromRunningCluster},
	} {
		if !t.Run(step.name, step.run) {
			return
		}
	}
}

func (s *scenario) bootstrap(t *testing.T) {
	for _, v := range s.volumes() {
		send(t, v.primary.driver.Promote, v.call(v.primary))
		v.follow(t)
		v.replicate(t)
	}
}

// openImage tests that a demotion waits for a client that outlives its pod. The later steps verify the client's last write.
func (s *scenario) openImage(t *testing.T) {
	v := s.files
	diff := randomWrite(v.content, imageBytes-4096, 4096)
	client := v.primary.command(t.Context(), "rbd", "import-diff", "--no-progress", "-", v.image)
	input := must(client.StdinPipe())
	check(t, client.Start())
	eventually(t, func() error {
		if out := v.primary.run(t, "rbd", "status", v.image); strings.Count(string(out), "watcher=") < 2 {
			return fmt.Errorf("the client and rbd-mirror have not both opened the image: %s", out)
		}
		return nil
	})
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
	defer cancel()
	if _, err := v.primary.driver.Demote(ctx, v.call(v.primary)); err == nil {
		t.Error("the image was demoted while a client had it open")
	}
	must(input.Write(diff))
	check(t, errors.Join(input.Close(), client.Wait()))
}

func (s *scenario) rollback(t *testing.T) {
	v := s.files
	v.awaitPosition(t, send(t, v.primary.driver.Demote, v.call(v.primary)).Position)
	send(t, v.primary.driver.Promote, v.call(v.primary))
	v.replicate(t)
}

// connectedFailover tests that a failover from a reachable cluster loses nothing and causes no split-brain.
func (s *scenario) connectedFailover(t *testing.T) {
	v := s.files
	v.write(t)
	v.swapRoles()
	send(t, v.standby.driver.Fence, v.call(v.standby))
	send(t, v.primary.driver.Promote, v.call(v.primary))
	verifyChecksum(t, v.primary, v.image, v.content)
	v.follow(t)
	v.replicate(t)
}

// status tests the reports without which the hub refuses a switchover.
func (s *scenario) status(t *testing.T) {
	s.bulk.await(t, s.north, func(o driver.Observation) bool { return slices.Contains(o.Streaming, s.south.name) })
	s.bulk.await(t, s.south, func(o driver.Observation) bool { return o.State == driver.StateStreaming })
}

var partlyReceived = regexp.MustCompile(`"complete":false[^}]*"last_copied_object_number":[1-9]`)

// powerLoss kills the primary's cluster during a transfer. Each image must have exactly the data of one snapshot
// that is not older than its reported position.
func (s *scenario) powerLoss(t *testing.T) {
	// The last complete snapshot changes objects that the interrupted transfer reaches, and objects that it does not reach.
	reported := slices.Clone(s.bulk.content)
	for _, offset := range []int{0, imageBytes - 1<<16} {
		check(t, s.bulk.apply(t, s.north, randomWrite(s.bulk.content, offset, 1<<16)))
	}
	check(t, s.bulk.apply(t, s.north, trim(s.bulk.content, 1<<17, 1<<16)))
	s.bulk.snapshot(t)
	s.files.unreplicated, s.bulk.unreplicated = slices.Clone(s.files.content), make([]byte, imageBytes)
	check(t, s.files.apply(t, s.north, randomWrite(s.files.unreplicated, 0, 1<<20)))
	check(t, s.bulk.apply(t, s.north, randomWrite(s.bulk.unreplicated, 0, imageBytes)))
	s.north.run(t, "rbd", "mirror", "image", "snapshot", s.bulk.image)
	transferring := func() error {
		if out := s.south.run(t, "rbd", "snap", "ls", "--all", "--format=json", s.bulk.image); !partlyReceived.Match(out) {
			return fmt.Errorf("no snapshot is partly received: %s", out)
		}
		return nil
	}
	eventually(t, transferring)
	s.north.powerOff()
	check(t, transferring())
	for _, v := range s.volumes() {
		v.swapRoles()
		send(t, v.primary.driver.Promote, v.call(v.primary))
		if v == s.bulk && bytes.Equal(export(t, v.primary, v.image), reported) {
			t.Log("Ceph has restored the snapshot before the last complete one")
			v.content = reported
		}
		verifyChecksum(t, v.primary, v.image, v.content)
		// An export uses the object map, as an application does, only if it reads a snapshot.
		v.primary.run(t, "rbd", "snap", "create", v.image+"@promoted")
		verifyChecksum(t, v.primary, v.image+"@promoted", v.content)
		v.primary.run(t, "rbd", "snap", "rm", v.image+"@promoted")
		v.write(t)
	}
}

func (s *scenario) splitBrain(t *testing.T) {
	s.north.powerOn(t)
	s.north.startHook(t)
	for _, v := range s.volumes() {
		// The old pods can write until their agent learns of the failover.
		check(t, v.apply(t, s.north, randomWrite(v.unreplicated, 2<<20, 4096)))
	}
	eventually(t, func() (pending error) {
		for _, v := range s.volumes() {
			err := v.resync(t, false)
			if _, diverged := errors.AsType[*driver.Diverged](err); !diverged {
				pending = errors.Join(pending, fmt.Errorf("the hook has not reported the split-brain of image %s", v.image), err)
			}
		}
		return pending
	})
	t.Logf("rbd-mirror reports %s", s.north.run(t, "rbd", "mirror", "image", "status", "--format=json", s.files.image))
	s.north.startHook(t)
	for _, v := range s.volumes() {
		v.await(t, s.north, func(o driver.Observation) bool { return o.State == driver.StateDiverged })
		verifyChecksum(t, s.north, v.image, v.unreplicated)
		// The interrupted transfer must not have continued into the new primary.
		verifyChecksum(t, s.south, v.image, v.content)
	}
}

func (s *scenario) resync(t *testing.T) {
	for _, v := range s.volumes() {
		message := s.north.driver.Observe(t.Context(), v.dataset(s.north)).Message
		t.Logf("the approved call returned: %v", v.resync(t, true))
		v.follow(t)
		v.replicate(t)
		verifyChecksum(t, s.north, regexp.MustCompile(`\S+-diverged-\d+`).FindString(message), v.unreplicated)
	}
}

// failback also tests that the blocklisted rbd-mirror daemon replicates again without a restart.
func (s *scenario) failback(t *testing.T) {
	for _, v := range s.volumes() {
		v.switchOver(t)
		v.replicate(t)
	}
}

// failoverFromRunningCluster promotes the standby while the Ceph cluster of the primary still sends snapshots.
func (s *scenario) failoverFromRunningCluster(t *testing.T) {
	v := s.bulk
	snapshots := [][]byte{slices.Clone(v.content)}
	v.write(t)
	v.snapshot(t)
	snapshots = append(snapshots, slices.Clone(v.content))
	check(t, v.apply(t, v.primary, randomWrite(v.content, 0, imageBytes)))
	v.primary.run(t, "rbd", "mirror", "image", "snapshot", v.image)
	snapshots = append(snapshots, v.content)

	blocklist := func(at *site) []byte { return at.run(t, "ceph", "osd", "blocklist", "ls") }
	before := blocklist(v.standby)
	v.swapRoles()
	send(t, v.primary.driver.Promote, v.call(v.primary))
	if promoted := export(t, v.primary, v.image); !slices.ContainsFunc(snapshots, func(data []byte) bool { return bytes.Equal(data, promoted) }) {
		t.Error("the promoted image does not have the data of one snapshot")
	}
	if after := blocklist(v.primary); bytes.Count(after, []byte("\n")) <= bytes.Count(before, []byte("\n")) {
		t.Errorf("rbd-mirror was not disconnected:\n%s", after)
	}
}
