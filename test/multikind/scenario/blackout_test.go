package scenario

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"tripod.dev/tripod/deploy/ledger"
	"tripod.dev/tripod/test/multikind/fault"
	"tripod.dev/tripod/test/multikind/machine"
)

// When all centers lose power at once, no replica can make up for a write that another one did not sync.

func TestS170AllCentersLosePower(t *testing.T) {
	f := fleet(t)
	primary, standby, _ := f.pair(t)
	b := business(t, f)
	must(t)(f.Tripodctl(t.Context(), "switchover", application, "--to", standby)) // every guard now writes its state
	f.settled(t, primary, standby)
	noError(t, b.AwaitTransfers(t.Context(), 200, time.Minute))
	outage := f.blackOut(t)
	t.Cleanup(func() { drop(t, f, "hub", "-n", "default", "configmaps", "-l", blackoutLabel) })

	noError(t, outage.checkGuards(t))
	noError(t, outage.checkHubDisks(t))
	noError(t, outage.checkHub(t))
	noError(t, f.Repair(t.Context()))
	noError(t, b.AwaitTransfers(t.Context(), 100, 3*time.Minute))
	f.settled(t, primary, standby)
	f.wantAuditLogsVerified(t)
	audit(t, b)
}

func TestS171AMissingFsyncInTheGuardOrHubIsFound(t *testing.T) {
	record(t)
	f := bootOwn(t, programsWithBugs(t, guardDoesNotSync, hubDoesNotSync), ledger.Params{})
	_, standby, _ := f.pair(t)
	must(t)(f.Tripodctl(t.Context(), "switchover", application, "--to", standby))
	outage := f.blackOut(t)
	for part, err := range map[string]error{"guard": outage.checkGuards(t), "hub": outage.checkHubDisks(t)} {
		if t.Logf("the %s's check returned: %v", part, err); !errors.Is(err, errWriteLost) {
			t.Errorf("the missing fsync in the %s was not found", part)
		}
	}
}

func TestS171PostgreSQLWithoutFsyncIsFound(t *testing.T) {
	record(t)
	f := bootOwn(t, programsWithBugs(t, postgreSQLDoesNotSync), ledger.Params{})
	primary, standby, _ := f.pair(t)
	b, err := f.OpenBusiness(t.Context(), t.TempDir(), "fsync-off")
	noError(t, err)
	// Only the transfers stay unsynced, so that the databases can start again and be audited.
	for _, center := range []string{remoteCenter, standby, primary} {
		f.inCenter(t, center, "sync --file-system /var/lib")
	}
	b.Start(t.Context())
	defer b.Stop()
	noError(t, b.AwaitTransfers(t.Context(), 200, time.Minute))
	f.blackOut(t)
	noError(t, errors.Join(b.Stop(), f.Repair(t.Context())))
	noError(t, f.await(t.Context(), 2*time.Minute, "the audit finds lost transfers", func(ctx context.Context) (string, error) {
		report, err := b.Audit(ctx, remoteCenter)
		if err != nil || report.Primaries != 1 || report.Lost == 0 {
			return fmt.Sprintf("it reports %+v", report), err
		}
		t.Logf("%d of %d acknowledged transfers are lost", report.Lost, report.Acknowledged)
		return "", nil
	}))
}

// errWriteLost marks the loss of something that was reported as durable before a blackout.
var errWriteLost = errors.New("a durable write is lost")

// blackout is what the guards and the hub had stored when all centers lost power.
type blackout struct {
	fleet *Fleet
	// guardEpochs has the epoch in each center's guard state.
	guardEpochs map[string]int64
	// acknowledged are the names of the ConfigMaps that the hub accepted until the last moment.
	acknowledged []string
}

// blackoutLabel is the label of those ConfigMaps.
const blackoutLabel = "blackout"

// blackOut cuts the power of all centers at once, while a client writes to the hub.
func (f *Fleet) blackOut(t *testing.T) blackout {
	t.Helper()
	outage := blackout{fleet: f, guardEpochs: map[string]int64{}}
	for _, center := range f.others() {
		epoch, err := f.storedEpoch(center)
		noError(t, err)
		outage.guardEpochs[center] = epoch
	}
	api, err := f.API()
	noError(t, err)
	write := func(ctx context.Context) error {
		object := &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{GenerateName: "kept-", Namespace: "default", Labels: map[string]string{blackoutLabel: ""}}}
		err := api.Create(ctx, object)
		if err == nil {
			outage.acknowledged = append(outage.acknowledged, object.Name)
		}
		return err
	}
	for range keptObjects {
		noError(t, write(t.Context()))
	}
	ctx, stop := context.WithCancel(t.Context())
	var writer sync.WaitGroup
	writer.Go(func() {
		for write(ctx) == nil {
		}
	})
	_, err = f.Inject(t.Context(), fault.Fault{Kind: fault.PowerOff, Center: strings.Join(f.others(), ",")})
	stop()
	writer.Wait()
	noError(t, err)
	return outage
}

// storedEpoch reads the state file of the ledger's guard in a center that has power.
func (f *Fleet) storedEpoch(center string) (int64, error) {
	content, err := os.ReadFile(filepath.Join(f.Lab.Folder(center), "disk", strings.TrimPrefix(ledgerVolume, "/var"), "tripod", "state.json"))
	if err != nil {
		return 0, err
	}
	var state struct{ Epoch int64 }
	if err := json.Unmarshal(content, &state); err != nil {
		return 0, fmt.Errorf("%w: the guard's state in %s is damaged: %w", errWriteLost, center, err)
	}
	return state.Epoch, nil
}

// checkGuards boots the nodes without Kubernetes, and reads each guard's state before the guard can rewrite it.
func (o blackout) checkGuards(t *testing.T) (all error) {
	for center, before := range o.guardEpochs {
		noError(t, o.fleet.Lab.Start(t.Context(), center, machine.Process{Name: "boot", Argv: []string{"/usr/bin/true"}}))
		epoch, err := o.fleet.storedEpoch(center)
		if err == nil && epoch < before {
			err = fmt.Errorf("%w: the guard in %s went back from epoch %d to %d", errWriteLost, center, before, epoch)
		}
		all = errors.Join(all, err)
	}
	return all
}

// checkHubDisks looks for the last acknowledged object on the disks of a majority, before a hub member can copy it from another.
// Members that have lost their Raft logs would not form a hub again.
func (o blackout) checkHubDisks(t *testing.T) error {
	last, holders := []byte(o.acknowledged[len(o.acknowledged)-1]), map[string]bool{}
	for _, center := range o.fleet.others() {
		noError(t, filepath.WalkDir(filepath.Join(o.fleet.Lab.Folder(center), "disk", "lib", "tripod-hub"), func(path string, entry fs.DirEntry, err error) error {
			if err != nil || !entry.Type().IsRegular() || !strings.Contains(path, "raft") {
				return err
			}
			content, err := os.ReadFile(path)
			if bytes.Contains(content, last) {
				holders[center] = true
			}
			return err
		}))
	}
	if len(holders) < 2 {
		return fmt.Errorf("%w: the acknowledged object %s is in the Raft logs of %v", errWriteLost, last, holders)
	}
	return nil
}

// checkHub starts only the hub members, and looks for the objects that they acknowledged last.
func (o blackout) checkHub(t *testing.T) error {
	f := o.fleet
	for _, center := range f.others() {
		noError(t, f.Lab.ReplaceHubMember(t.Context(), center))
	}
	if err := f.Lab.AwaitHub(t.Context()); err != nil {
		return err
	}
	stored, err := f.atHub(t, "-n", "default", "get", "configmaps", "-l", blackoutLabel, "-o", "name")
	lost := slices.DeleteFunc(slices.Clone(o.acknowledged), func(name string) bool { return strings.Contains(stored, name) })
	if err == nil && len(lost) > 0 {
		return fmt.Errorf("%w: the hub lacks %d of %d acknowledged objects", errWriteLost, len(lost), len(o.acknowledged))
	}
	return err
}
