package ceph

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"tripod.dev/tripod/failover/driver"
)

const (
	imageBytes = 8 << 20
	diffHeader = "rbd diff v1\n"
)

// volume is a mirrored image and its expected content. Its methods make the calls that the hub would make.
type volume struct {
	name, image      string
	primary, standby *site
	epoch, revision  int64
	content          []byte
	written          int
	// unreplicated is the content of the old primary after the power loss.
	unreplicated []byte
}

func newVolume(t *testing.T, name string, primary, standby *site, options ...string) *volume {
	v := &volume{name: name, image: pool + "/" + name, primary: primary, standby: standby, epoch: 1, content: make([]byte, imageBytes)}
	primary.run(t, "rbd", append([]string{"create", v.image, "--size", fmt.Sprint(imageBytes >> 20)}, options...)...)
	v.write(t)
	primary.run(t, "rbd", "mirror", "image", "enable", v.image, "snapshot")
	primary.createClaim(t, name)
	standby.createClaim(t, name)
	return v
}

// randomWrite applies a write to content, and returns it as input for `rbd import-diff`, which writes through librbd.
func randomWrite(content []byte, offset, length int) []byte {
	data := content[offset : offset+length]
	rand.Read(data)
	return encodeDiff("w", offset, length, data)
}

// trim is like randomWrite, but deallocates the region as fstrim does.
func trim(content []byte, offset, length int) []byte {
	clear(content[offset : offset+length])
	return encodeDiff("z", offset, length, nil)
}

func encodeDiff(kind string, offset, length int, data []byte) []byte {
	record := binary.LittleEndian.AppendUint64([]byte(diffHeader+kind), uint64(offset))
	return slices.Concat(binary.LittleEndian.AppendUint64(record, uint64(length)), data, []byte("e"))
}

func (v *volume) apply(t *testing.T, s *site, diff []byte) error {
	_, err := s.try(t.Context(), diff, "rbd", "import-diff", "--no-progress", "-", v.image)
	return err
}

// write changes another region of the primary each time, so that it cannot hide the loss of an earlier write.
func (v *volume) write(t *testing.T) {
	t.Helper()
	const length = 100_000
	check(t, v.apply(t, v.primary, randomWrite(v.content, v.written, length)))
	v.written += length
}

func export(t *testing.T, s *site, image string) []byte {
	t.Helper()
	return s.run(t, "rbd", "export", "--no-progress", image, "-")
}

func verifyChecksum(t *testing.T, s *site, image string, content []byte) {
	t.Helper()
	if got, want := sha256.Sum256(export(t, s, image)), sha256.Sum256(content); got != want {
		t.Errorf("image %s in cluster %s has the SHA-256 %x, want %x", image, s.name, got, want)
	}
}

func (v *volume) dataset(s *site) driver.Dataset {
	other := v.primary
	if s == other {
		other = v.standby
	}
	return driver.Dataset{Namespace: s.name, Name: v.name, Cluster: s.name,
		Parameters: map[string]string{"hook": "ceph", "claims": v.name, "peer": other.name}}
}

func (v *volume) call(s *site, waitsFor ...string) driver.Call {
	v.revision++
	return driver.Call{Incarnation: 1, Epoch: v.epoch, Revision: v.revision, Dataset: v.dataset(s), Primary: v.primary.name,
		SyncSet: append([]string{v.primary.name}, waitsFor...)}
}

// send makes a call twice, because the hub repeats a call whose response is lost.
func send(t *testing.T, method func(context.Context, driver.Call) (driver.Observation, error), c driver.Call) driver.Observation {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), callTimeout)
	defer cancel()
	_, err := method(ctx, c)
	check(t, err)
	o, err := method(ctx, c)
	check(t, err)
	return o
}

func (v *volume) await(t *testing.T, s *site, accept func(driver.Observation) bool) (o driver.Observation) {
	t.Helper()
	eventually(t, func() error {
		if o = s.driver.Observe(t.Context(), v.dataset(s)); !accept(o) {
			return fmt.Errorf("cluster %s reports %+v", s.name, o)
		}
		return nil
	})
	return o
}

func (v *volume) awaitPosition(t *testing.T, position driver.Position) {
	t.Helper()
	if position.Bytes <= 0 {
		t.Fatal("the primary has reported no position")
	}
	v.await(t, v.standby, func(o driver.Observation) bool {
		return o.Role == driver.RoleReplica && o.Position.Bytes >= position.Bytes
	})
}

func (v *volume) resync(t *testing.T, discard bool) error {
	ctx, cancel := context.WithTimeout(t.Context(), callTimeout)
	defer cancel()
	_, err := v.standby.driver.Resync(ctx, v.call(v.standby), discard)
	return err
}

func (v *volume) follow(t *testing.T) {
	t.Helper()
	eventually(t, func() error {
		err := v.resync(t, false)
		if _, diverged := errors.AsType[*driver.Diverged](err); diverged || errors.Is(err, driver.ErrRefused) {
			t.Fatal(err)
		}
		if err != nil && v.standby.driver.Observe(t.Context(), v.dataset(v.standby)).State == driver.StateCopying {
			v.snapshot(t)
		}
		return err
	})
}

// snapshot takes a mirror snapshot as Ceph's scheduler would, and returns the standby's position once it has arrived.
func (v *volume) snapshot(t *testing.T) driver.Position {
	t.Helper()
	words := strings.Fields(string(v.primary.run(t, "rbd", "mirror", "image", "snapshot", v.image)))
	return v.await(t, v.standby, func(o driver.Observation) bool { return o.Position.Text == "snapshot "+words[len(words)-1] }).Position
}

// replicate tests the rule by which the hub bounds data loss: a standby that has reached a position has every write
// that preceded the primary's report of that position.
func (v *volume) replicate(t *testing.T) {
	t.Helper()
	v.write(t)
	position := v.await(t, v.primary, func(o driver.Observation) bool { return o.Position.Text != "" }).Position
	if got := v.snapshot(t); got.Bytes >= position.Bytes {
		t.Fatalf("a rollback could still lose the write, but the standby's position %v has reached the primary's %v", got, position)
	}
	v.snapshot(t)
	v.awaitPosition(t, position)
	verifyChecksum(t, v.standby, v.image, v.content)
}

func (v *volume) swapRoles() { v.primary, v.standby, v.epoch = v.standby, v.primary, v.epoch+1 }

func (v *volume) switchOver(t *testing.T) {
	t.Helper()
	v.write(t)
	v.awaitPosition(t, send(t, v.primary.driver.Demote, v.call(v.primary)).Position)
	v.swapRoles()
	send(t, v.standby.driver.Fence, v.call(v.standby))
	send(t, v.primary.driver.Promote, v.call(v.primary, v.standby.name))
	send(t, v.primary.driver.SetSyncSet, v.call(v.primary))
	verifyChecksum(t, v.primary, v.image, v.content)
	if v.apply(t, v.standby, randomWrite(make([]byte, 512), 0, 512)) == nil {
		t.Error("the old primary has accepted a write")
	}
	v.follow(t)
}
