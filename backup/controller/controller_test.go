package controller

import (
	"cmp"
	"fmt"
	"strings"
	"testing"
	"time"

	"tripod.dev/tripod/test/everystep"
)

func TestAStoreInTroubleGetsNoGoodBackupWithAFaultAtEveryStep(t *testing.T) {
	for name, c := range map[string]struct {
		trouble trouble
		said    string
	}{
		"it is full":                  {full, "no space left"},
		"it is slow":                  {slow, "spec.timeoutSeconds"},
		"it refuses its credentials":  {refusesKeys, "InvalidAccessKeyId"},
		"the backup is cut short":     {cutShort, "cut short"},
		"the backup lacks its volume": {skipsVolume, "lacks the data of PersistentVolumeClaim data"},
		"the restore lacks its claim": {skipsClaim, "only 0 of 1 volumes"},
		"the check fails":             {rubbish, "the Job that checks the restored data has failed"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			everystep.Run(t, func(t *testing.T, p *everystep.Play) {
				w := newWorld(t, p, "south")
				w.setTrouble("south", c.trouble)
				w.start()
				w.Until(func() string { return cmp.Or(w.says(c.said), w.says("NoGoodBackup")) })
				w.Do(func() { w.setTrouble("south", 0) })
				w.Until(func() string { return cmp.Or(w.lacks("south"), w.leftover()) })
			})
		})
	}
}

func TestAFullStoreHoldsUpNoOtherWithAFaultAtEveryStep(t *testing.T) {
	t.Parallel()
	everystep.Run(t, func(t *testing.T, p *everystep.Play) {
		w := newWorld(t, p, "north", "south")
		w.setTrouble("north", full)
		w.start()
		w.Until(func() string { return cmp.Or(w.lacks("south"), w.says("no space left"), w.leftover()) })
	})
}

func TestNoBackupSpansAMoveAtWhicheverStep(t *testing.T) {
	t.Parallel()
	everystep.Run(t, func(t *testing.T, p *everystep.Play) {
		w := newWorld(t, p, "south")
		p.Meanwhile = func() { w.hub.Put("files/datasets/papers", "status: {primary: south, epoch: 2}") }
		w.start()
		w.Until(func() string { return cmp.Or(w.lacks("south"), w.leftover()) })
	})
}

func TestAPolicyThatIsDeletedAtWhicheverStepLeavesNoRestoredSecrets(t *testing.T) {
	t.Parallel()
	everystep.Run(t, func(t *testing.T, p *everystep.Play) {
		w := newWorld(t, p, "south")
		p.Meanwhile = func() { w.hub.Delete(policyPath) }
		w.start()
		w.Until(func() string {
			if w.hub.Get(policyPath) == nil {
				return ""
			}
			return w.lacks("south")
		})
		<-time.After(2 * time.Second) // a call may be on its way
		w.Until(w.leftover)
	}, "POST namespaces/tripod-check")
}

func TestSilentClustersDoNotKeepAPolicyFromItsVerdicts(t *testing.T) {
	everystep.Once(t, func(t *testing.T, p *everystep.Play) {
		w := newWorld(t, p, "a", "b", "c", "d")
		w.silent = true
		var underWay []string
		for _, store := range []string{"a", "b", "c", "d"} {
			for _, phase := range []string{"Checking", "Taking"} {
				underWay = append(underWay, fmt.Sprintf("{name: %s%s, store: %[1]s, phase: %[2]s, cluster: north, checkedIn: south, epoch: 1}", store, phase))
			}
		}
		w.hub.Put(policyPath, "status: {backups: [%s]}", strings.Join(underWay, ","))
		w.start()
		w.Until(func() string { return w.says("cluster north does not answer") })
	})
}

func TestTargetsAreCheckedAgainWithoutANewBackup(t *testing.T) {
	everystep.Once(t, func(t *testing.T, p *everystep.Play) {
		w := newWorld(t, p, "south")
		w.hub.Put("files/datasets/papers", "spec: {driver: velero}")
		w.start()
		w.Until(func() string { return w.says("reason:AsDeclared status:True type:Restorable") })
		w.Do(func() { w.hub.Put("clusters/south", "spec: {storageClasses: [{name: disks, local: ssd}]}") })
		w.Until(func() string {
			return cmp.Or(w.says("reason:RequirementsNotMet status:False type:Restorable"), w.says("cluster south, StorageClass ssd"))
		})
		w.Do(func() { w.clusters["south"].Put("storageclasses/ssd", "") })
		w.Until(func() string { return w.says("reason:AsDeclared status:True type:Restorable") })
	})
}
