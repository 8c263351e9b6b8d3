package hook

import (
	"context"
	"errors"
	"testing"
	"time"

	"tripod.dev/tripod/failover/driver"
	"tripod.dev/tripod/test/everystep"
)

// The site's hook reports success for methods that it does not know.
func TestFencePeerRequiresAHookThatDeclaresIt(t *testing.T) {
	everystep.Once(t, func(t *testing.T, p *everystep.Play) {
		var err error
		if newSite(t, p).ask(once((*Driver).FencePeer, &err), 2, "2"); !errors.Is(err, driver.ErrRefused) {
			t.Errorf("FencePeer returned %v", err)
		}
	})
}

func TestRoleChangesOnSynchronousStorageWaitForTheVolumeToDetach(t *testing.T) {
	for name, tc := range map[string]struct {
		do       verb
		epoch    int64
		replicas string
	}{"Demote": {(*Driver).Demote, 1, "0"}, "Fence": {(*Driver).Fence, 2, "0"}, "Promote": {(*Driver).Promote, 3, "2"}} {
		everystep.Once(t, func(t *testing.T, p *everystep.Play) {
			const attachment = "volumeattachments/lun"
			s := newSite(t, p)
			s.Do(func() {
				s.synchronous = true
				s.Put("namespaces/shop", "")
				s.Put("shop/persistentvolumeclaims/data", "spec: {volumeName: lun}, status: {phase: Bound}")
				s.Put("persistentvolumes/lun", "")
				s.Put(attachment, "spec: {nodeName: node, source: {persistentVolumeName: lun}}")
			})
			s.ask((*Driver).Promote, 1, "2", "a")
			p.Every(20*time.Second, func() { s.Delete(attachment) })
			s.ask(tc.do, tc.epoch, tc.replicas, "a")
			s.Do(func() {
				if s.Get(attachment) != nil {
					t.Errorf("%s returned while the volume was attached", name)
				}
			})
		})
	}
}

func TestMirroredVolumesAreDetachedBeforeTheHookDemotesThem(t *testing.T) {
	resync := func(d *Driver, ctx context.Context, c driver.Call) (driver.Observation, error) {
		c.Primary = "b"
		done, err := d.Resync(ctx, c, false)
		return done.Observation, err
	}
	for name, tc := range map[string]struct {
		do          verb
		epoch       int64
		least, most time.Duration
	}{
		"Demote": {(*Driver).Demote, 1, 45 * time.Second, time.Hour},
		"Resync": {resync, 2, 5 * time.Second, 30 * time.Second},
		"Fence":  {(*Driver).Fence, 2, 0, 5 * time.Second},
	} {
		everystep.Once(t, func(t *testing.T, p *everystep.Play) {
			s, start := newSite(t, p), time.Now()
			s.Do(func() {
				s.Put("shop/persistentvolumeclaims/data", "spec: {volumeName: lun}, status: {phase: Bound}")
				s.Put("volumeattachments/lun", "spec: {nodeName: node, source: {persistentVolumeName: lun}}")
			})
			s.ask((*Driver).Promote, 1, "2", "a")
			p.Every(45*time.Second, func() { s.Delete("volumeattachments/lun") })
			if s.ask(tc.do, tc.epoch, "0", "a"); time.Since(start) < tc.least || time.Since(start) > tc.most {
				t.Errorf("%s took %v", name, time.Since(start))
			}
		})
	}
}
