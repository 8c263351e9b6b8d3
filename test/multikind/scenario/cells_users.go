package scenario

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net"
	"slices"
	"strconv"
	"time"

	"github.com/jackc/pgx/v5"

	"tripod.dev/tripod/deploy/cells"
	"tripod.dev/tripod/deploy/ledger"
	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/test/multikind/center"
	"tripod.dev/tripod/test/multikind/fault"
	"tripod.dev/tripod/test/multikind/internal/cellaudit"
	"tripod.dev/tripod/test/multikind/internal/cellload"
)

// transferRate is the number of transfers per second, across all cells.
const transferRate = 30

// CellResult is what the users of one cell saw while a center lost power. They used the gateways of the other centers.
type CellResult struct {
	Round int    `json:"round"`
	Lost  string `json:"lostCenter"`
	Cell  string `json:"cell"`
	// Primaries lists the clusters that had the cell's primary, in order.
	Primaries []string `json:"primaries"`
	Transfers int      `json:"transfers"`
	// Retried counts the transfers whose first request failed, and FirstError says why the first of them did.
	Retried    int    `json:"retried"`
	FirstError string `json:"firstError,omitempty"`
	// PauseSeconds is the longest time without an acknowledged transfer.
	PauseSeconds float64 `json:"pauseSeconds"`
}

// LostPrimary reports whether the cell's primary was in the center that lost power.
func (r CellResult) LostPrimary() bool { return r.Primaries[0] == r.Lost }

// Start starts users, whose requests enter at any center except the avoided ones. The audit includes their transfers.
func (b *Bank) Start(ctx context.Context, config cellload.Config, avoid ...string) *cellload.Load {
	k := b.keySpace
	entries := slices.DeleteFunc(b.fleet.Lab.Centers(), func(c center.Plan) bool { return slices.Contains(avoid, c.Name) })
	config.Send = cellload.OverHTTP(func(t cellload.Transfer) string {
		return net.JoinHostPort(entries[rand.N(len(entries))].Address.String(), b.entryPort(k, t.Slot()))
	})
	load := cellload.Start(ctx, config)
	b.loads = append(b.loads, load)
	return load
}

// entryPort is the gateways' node port or, without gateways, that of the slot's cell.
func (b *Bank) entryPort(k *v1alpha1.KeySpace, slot int32) string {
	if b.gateways {
		return ledger.GatewayPort
	}
	return cellNodePort(k, slot)
}

// cellNodePort is the node port of the cell that owns the slot, or the gateways' port while the slot has no cell.
func cellNodePort(k *v1alpha1.KeySpace, slot int32) string {
	for _, c := range k.Status.Instances {
		if c.Name == ownerOf(k, slot) {
			return strconv.Itoa(int(k.Spec.Template.Counters["apiPort"] + c.Index))
		}
	}
	return ledger.GatewayPort
}

// Stop stops all users, and returns every transfer since the deployment.
func (b *Bank) Stop() (transfers cellload.Transfers) {
	for _, load := range b.loads {
		transfers = append(transfers, load.Stop()...)
	}
	return transfers
}

// OfCell returns the transfers that were paid from the accounts of a cell.
func (b *Bank) OfCell(transfers cellload.Transfers, cell string) cellload.Transfers {
	return transfers.Where(func(t cellload.Transfer) bool { return b.Owner(t.Slot()) == cell })
}

// AwaitTransfers waits until every cell that owns slots has acknowledged n new transfers at their first attempt.
func (b *Bank) AwaitTransfers(ctx context.Context, load *cellload.Load, n int) error {
	since := time.Now()
	return b.fleet.awaitEvery(ctx, 5*poll, time.Minute, "every cell acknowledges transfers", func(context.Context) (string, error) {
		recent := load.Transfers().Where(func(t cellload.Transfer) bool { return t.Sent.After(since) })
		for _, c := range b.keySpace.Status.Cells {
			own := b.OfCell(recent, c.Name)
			failed := own.Failed()
			if got := len(own) - len(failed); c.Slots > 0 && got < n {
				missing := fmt.Sprintf("%s has acknowledged %d of %d", c.Name, got, n)
				if len(failed) > 0 {
					missing += fmt.Sprintf(", and %d have failed, the last with: %s", len(failed), failed[len(failed)-1].FirstError)
				}
				return missing, nil
			}
		}
		return "", nil
	})
}

// LoseCenter cuts the power of a center that has one cell's primary, and returns when all cells accept transfers again.
// The hub's leader is in the center leader at that moment.
func (b *Bank) LoseCenter(ctx context.Context, lost, leader string) (Result, []CellResult, error) {
	warmUp := func(ctx context.Context, load *cellload.Load) error { return b.AwaitTransfers(ctx, load, 50) }
	return b.loseCenter(ctx, lost, leader, lossLoad{perSecond: transferRate, beforeFault: warmUp, transfersAfter: 70})
}

// lossLoad describes the users during the loss of a center.
type lossLoad struct {
	perSecond int
	// beforeFault returns when the power may be cut.
	beforeFault func(context.Context, *cellload.Load) error
	// transfersAfter is the number of transfers that every cell must acknowledge after the fault.
	transfersAfter int
}

func (b *Bank) loseCenter(ctx context.Context, lost, leader string, users lossLoad) (Result, []CellResult, error) {
	f, result := b.fleet, Result{Lost: lost, LeaderLost: lost == leader}
	if err := f.AwaitNoLossBeside(ctx, lost); err != nil {
		return result, nil, err
	}
	if err := f.LeadFrom(ctx, leader); err != nil {
		return result, nil, err
	}
	load := b.Start(ctx, cellload.Config{PerSecond: users.perSecond}, lost)
	defer load.Stop()
	if err := users.beforeFault(ctx, load); err != nil {
		return result, nil, err
	}
	f.tell("every center accepts writes, and the hub's leader is in " + leader)
	effect, err := f.Inject(ctx, fault.Fault{Kind: fault.PowerOff, Center: lost})
	if err != nil {
		return result, nil, err
	}
	if err := b.AwaitTransfers(ctx, load, users.transfersAfter); err != nil {
		return result, nil, err
	}
	if err := f.describeRun(ctx, &result); err != nil {
		return result, nil, err
	}
	transfers := load.Stop().Where(func(t cellload.Transfer) bool { return t.Done.After(effect.Wall) })
	var seen []CellResult
	for _, c := range b.keySpace.Status.Cells {
		own := b.OfCell(transfers, c.Name)
		r := CellResult{Lost: lost, Cell: c.Name, Primaries: []string{c.Primary}, Transfers: len(own), PauseSeconds: seconds(own.LongestPause(effect.Wall))}
		if failed := own.Failed(); len(failed) > 0 {
			r.Retried, r.FirstError = len(failed), failed[0].FirstError
		}
		if r.LostPrimary() {
			r.Primaries, result.RTOSeconds = append(r.Primaries, result.Promoted), max(result.RTOSeconds, r.PauseSeconds)
		}
		seen = append(seen, r)
	}
	return result, seen, nil
}

// Restore ends all faults, and returns every cell to its home center.
func (b *Bank) Restore(ctx context.Context) error {
	if err := b.fleet.Repair(ctx); err != nil {
		return err
	}
	return b.ReturnHome(ctx)
}

// OnPrimary calls use with the application's own connection to the primary of a cell.
func (b *Bank) OnPrimary(ctx context.Context, cell string, use func(*pgx.Conn) error) error {
	d := &v1alpha1.Dataset{}
	if err := b.get(ctx, cell+"-db", d); err != nil {
		return err
	}
	primary := d.Member(d.Status.Primary)
	if primary == nil {
		return fmt.Errorf("cell %s has no primary", cell)
	}
	conn, err := connectToPrimary(ctx, primary.Address)
	if err != nil {
		return err
	}
	defer conn.Close(ctx)
	return use(conn)
}

// connectToPrimary fails unless the cell's database at an address is a primary.
func connectToPrimary(ctx context.Context, address string) (*pgx.Conn, error) {
	return pgx.Connect(ctx, fmt.Sprintf("postgresql://%s:%s@%s/%s?sslmode=require&connect_timeout=5&target_session_attrs=primary",
		cells.User, cells.Password, address, cells.Database))
}

// Audit stops all users, waits until the outboxes are empty, and compares the transfers with the primaries of all cells.
func (b *Bank) Audit(ctx context.Context) (cellaudit.Report, error) {
	transfers := b.Stop()
	keyed := slices.DeleteFunc(slices.Clone(b.keySpace.Spec.Cells), func(c v1alpha1.Cell) bool { return c.Role == v1alpha1.CellGlobal })
	for _, c := range keyed {
		err := b.fleet.awaitEvery(ctx, time.Second, 3*time.Minute, "the outbox of "+c.Name+" is empty", func(ctx context.Context) (string, error) {
			return "", b.OnPrimary(ctx, c.Name, func(conn *pgx.Conn) error { return cellaudit.CheckDelivered(ctx, conn) })
		})
		if err != nil {
			return cellaudit.Report{}, err
		}
	}
	contents := make([]cellaudit.Cell, len(keyed))
	for i, c := range keyed {
		err := b.OnPrimary(ctx, c.Name, func(conn *pgx.Conn) (err error) {
			contents[i], err = cellaudit.Read(ctx, c.Name, conn)
			return err
		})
		if err != nil {
			return cellaudit.Report{}, err
		}
	}
	return cellaudit.Audit(transfers, contents), nil
}
