package scenario

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/jackc/pgx/v5"
	"google.golang.org/protobuf/encoding/protojson"
	"k8s.io/apimachinery/pkg/util/wait"

	hubv1 "tripod.dev/tripod/proto/hub/v1"
	"tripod.dev/tripod/test/multikind/fault"
	"tripod.dev/tripod/test/multikind/internal/cellaudit"
	"tripod.dev/tripod/test/multikind/internal/cellload"
)

// northernCenters hold the hub's majority.
var northernCenters = []string{"north-1", "north-2"}

// remoteCenter is the only center of the south.
const remoteCenter = "south-1"

const operatorRoles = `
{apiVersion: rbac.authorization.k8s.io/v1, kind: ClusterRole, metadata: {name: region-operator},
 rules: [{apiGroups: [tripod.dev], resources: [members], verbs: [sign]}]}
---
{apiVersion: rbac.authorization.k8s.io/v1, kind: ClusterRoleBinding, metadata: {name: region-operators},
 roleRef: {kind: ClusterRole, name: region-operator}, subjects: [{kind: Group, name: region-operators}]}
---
{apiVersion: rbac.authorization.k8s.io/v1, kind: ClusterRoleBinding, metadata: {name: region-approvers},
 roleRef: {kind: ClusterRole, name: "tripod:approver"}, subjects: [{kind: Group, name: region-operators}]}
`

// Operators are alice and bob, who have registered keys and may approve runs.
type Operators struct {
	fleet *Fleet
	dir   string
}

// RegisterOperators keeps the operators' keys and kubeconfigs in an empty directory.
func (f *Fleet) RegisterOperators(ctx context.Context, dir string) (*Operators, error) {
	o := &Operators{f, dir}
	if _, err := f.Kubectl(ctx, strings.NewReader(operatorRoles), "--context", "hub", "apply", "-f", "-"); err != nil {
		return nil, err
	}
	for _, name := range []string{"alice", "bob"} {
		for _, command := range [][]string{
			{"user-certificate", name, "--group", "region-operators", "--out", o.kubeconfig(name), "--approve"},
			{"hub", "operator-key", "new", o.key(name)},
			{"hub", "operator-key", "register", o.key(name), "--kubeconfig", o.kubeconfig(name)},
		} {
			if _, err := f.Tripodctl(ctx, command...); err != nil {
				return nil, err
			}
		}
	}
	return o, f.await(ctx, time.Minute, "the southern member has the last key", func(ctx context.Context) (string, error) {
		_, err := o.region(ctx, "bob", "status")
		return "", err
	})
}

func (o *Operators) key(name string) string { return filepath.Join(o.dir, name+".key") }

func (o *Operators) kubeconfig(name string) string { return filepath.Join(o.dir, name+".kubeconfig") }

// region runs `tripodctl region` against the southern hub member, with an operator's key.
func (o *Operators) region(ctx context.Context, name string, arguments ...string) (string, error) {
	return o.fleet.Tripodctl(ctx, slices.Concat([]string{"region"}, arguments, []string{"--key", o.key(name), "--hub", o.fleet.address(remoteCenter)})...)
}

// Status is the southern hub member's view.
func (o *Operators) Status(ctx context.Context) (*hubv1.RegionStatus, error) {
	text, err := o.region(ctx, "alice", "status", "-o", "json")
	if err != nil {
		return nil, err
	}
	shown := &hubv1.RegionStatus{}
	return shown, protojson.Unmarshal([]byte(text), shown)
}

// AwaitReady waits until the hub reports that the fleet could lose the north.
func (o *Operators) AwaitReady(ctx context.Context) error {
	return o.fleet.awaitEvery(ctx, time.Second, 2*time.Minute, "the fleet could lose the north", func(ctx context.Context) (string, error) {
		if out, err := o.fleet.prepare(ctx, "tripodctl", "region", "check", "north").CombinedOutput(); err != nil {
			return string(out), nil
		}
		return "", nil
	})
}

// AwaitSilence waits until the southern member would accept the statement.
func (o *Operators) AwaitSilence(ctx context.Context) error {
	return o.fleet.await(ctx, time.Minute, "the southern member reaches nothing in the north", func(ctx context.Context) (string, error) {
		shown, err := o.Status(ctx)
		reached := slices.ContainsFunc(shown.GetComponents(), func(c *hubv1.RegionComponent) bool { return c.GetRegion() == "north" && c.GetReachable() })
		if err != nil || shown.GetStale() && !reached && len(shown.GetBlockers()) == 0 {
			return "", err
		}
		return shown.String(), nil
	})
}

// Approve has bob give each approval that the evacuation asks for, until stop is called. He first lets the lab settle:
// while the north boots on two cores, a switchover can exceed its pause limit and roll back.
func (o *Operators) Approve(ctx context.Context) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var running sync.WaitGroup
	running.Go(func() {
		wait.UntilWithContext(ctx, func(ctx context.Context) {
			shown, _ := o.Status(ctx) // the next round asks again
			for _, blocker := range shown.GetBlockers() {
				if run, asks := strings.CutPrefix(blocker.GetCommand(), "tripodctl approve "); asks && strings.HasPrefix(blocker.GetObject(), "RecoveryRun ") {
					o.approveWhenSettled(ctx, run)
				}
			}
		}, 2*time.Second)
	})
	return func() { cancel(); running.Wait() }
}

func (o *Operators) approveWhenSettled(ctx context.Context, run string) {
	if err := o.fleet.awaitSettled(ctx, nil); err != nil {
		o.fleet.tell(fmt.Sprintf("bob does not approve %s yet: %v", run, err))
		return
	}
	if _, err := o.fleet.Tripodctl(ctx, "approve", run, "--kubeconfig", o.kubeconfig("bob"), "--hub", o.fleet.address(remoteCenter)); err == nil {
		o.fleet.tell("bob approves " + run)
	}
}

// Return brings the north back into service, and then skips its holds.
func (o *Operators) Return(ctx context.Context) (string, error) {
	defer o.Approve(ctx)()
	out, err := o.fleet.Tripodctl(ctx, "region", "return", "north", "--timeout", "10m")
	if err != nil {
		return out, err
	}
	return out, o.fleet.skipAllHolds(ctx)
}

// PowerNorth switches both northern centers off at once, or on in turn, and returns the time at which it happened.
func (f *Fleet) PowerNorth(ctx context.Context, kind fault.Kind) (time.Time, error) {
	centers := northernCenters
	if kind == fault.PowerOff {
		centers = []string{strings.Join(centers, ",")}
	}
	var at time.Time
	for _, center := range centers {
		effect, err := f.Inject(ctx, fault.Fault{Kind: kind, Center: center})
		if err != nil {
			return at, err
		}
		at = effect.Wall
	}
	return at, nil
}

// LoseNorth switches the north off while it serves users of its own, whose last transfers have had no time to reach the south.
func (b *Bank) LoseNorth(ctx context.Context) (time.Time, error) {
	northern := b.Start(ctx, cellload.Config{PerSecond: transferRate}, remoteCenter)
	defer northern.Stop()
	if err := b.AwaitTransfers(ctx, northern, 30); err != nil {
		return time.Time{}, err
	}
	return b.fleet.PowerNorth(ctx, fault.PowerOff)
}

// CellLoss compares what a cell has lost with what the operators have accepted.
type CellLoss struct {
	Cell string `json:"cell"`
	// ResumedSeconds is the time from the second operator's command to the cell's first acknowledged transfer.
	ResumedSeconds float64 `json:"resumedSeconds"`
	// Lost holds the acknowledged transfers that the cell lacks. RealSeconds is the time from the first of them to the north's stop.
	Lost         cellload.Transfers `json:"lost"`
	RealSeconds  float64            `json:"realSeconds"`
	ShownSeconds int64              `json:"shownSeconds"`
}

// MeasureLoss compares the clients' journals with the recovered cells. It must run before they are reconciled.
func (b *Bank) MeasureLoss(ctx context.Context, o *Operators, stopped, confirmed time.Time) (losses []CellLoss, _ error) {
	shown, err := o.Status(ctx)
	if err != nil {
		return nil, err
	}
	var acknowledged cellload.Transfers
	for _, load := range b.loads {
		acknowledged = append(acknowledged, load.Transfers().Where(func(t cellload.Transfer) bool { return t.Acknowledged })...)
	}
	slices.SortFunc(acknowledged, func(x, y cellload.Transfer) int { return x.Done.Compare(y.Done) })
	for _, d := range shown.GetDatasets() {
		own := b.OfCell(acknowledged, d.GetApplication())
		if len(own) == 0 {
			continue
		}
		debited, err := b.debits(ctx, d.GetApplication())
		if err != nil {
			return nil, err
		}
		loss := CellLoss{Cell: d.GetApplication(), ShownSeconds: d.GetLossSeconds(), Lost: own.Where(func(t cellload.Transfer) bool { return !debited[t.ID] })}
		if len(loss.Lost) > 0 {
			loss.RealSeconds = max(0, seconds(stopped.Sub(loss.Lost[0].Done)))
		}
		i := slices.IndexFunc(own, func(t cellload.Transfer) bool { return t.Done.After(confirmed) && debited[t.ID] })
		if i < 0 {
			return nil, fmt.Errorf("cell %s has no transfer from after the confirmation", loss.Cell)
		}
		loss.ResumedSeconds = seconds(own[i].Done.Sub(confirmed))
		losses = append(losses, loss)
	}
	return losses, nil
}

// debits returns the transfers that a cell has paid.
func (b *Bank) debits(ctx context.Context, cell string) (map[string]bool, error) {
	debited := map[string]bool{}
	return debited, b.OnPrimary(ctx, cell, func(conn *pgx.Conn) error {
		contents, err := cellaudit.Read(ctx, cell, conn)
		for _, entry := range contents.Entries {
			if _, id, _ := strings.Cut(entry.Transfer, "/"); entry.Amount < 0 {
				debited[id] = true
			}
		}
		return err
	})
}
