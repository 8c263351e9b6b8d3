package scenario

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"tripod.dev/tripod/deploy/ledger"
	"tripod.dev/tripod/deploy/mysql"
	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/test/multikind/fault"
	"tripod.dev/tripod/test/multikind/lab"
)

// MySQLVolume is the volume of each node in a lab from BootMySQL. Every MySQL on it has its data
// in a directory NAME/data, and a MySQLFailure affects all of them at the same time.
const MySQLVolume = ledgerVolume

// BootMySQL starts a lab whose nodes and volumes can fail, and applies the ledger on the MySQL in the
// directory installation. It does not wait for the database.
func BootMySQL(ctx context.Context, config lab.Config, installation string, tell func(string)) (*Fleet, error) {
	if err := lab.CacheMySQL(ctx, config, installation, tell); err != nil {
		return nil, err
	}
	f, err := Boot(ctx, withWorkers(config), tell)
	if err != nil {
		return nil, err
	}
	return f, f.applyMySQLLedger(ctx, installation)
}

// applyMySQLLedger loads the image and applies deploy/mysql, with its data below MySQLVolume.
func (f *Fleet) applyMySQLLedger(ctx context.Context, installation string) error {
	if err := f.Lab.LoadMySQL(ctx, installation); err != nil {
		return err
	}
	var clusters []ledger.Cluster
	for _, c := range f.Lab.Centers() {
		clusters = append(clusters, ledger.Cluster{Name: c.Name, Region: c.Region, Address: c.Address.String()})
	}
	manifests, err := mysql.Render(clusters)
	if err != nil {
		return err
	}
	onVolume := strings.ReplaceAll(string(manifests), "/var/lib/ledger-mysql", MySQLVolume+"/tripod")
	_, err = f.Kubectl(ctx, strings.NewReader(onVolume), "--context", "hub", "apply", "--server-side", "-f", "-")
	return err
}

// MySQLFailure is the failure of one component in a lab from BootMySQL.
type MySQLFailure struct {
	Name string
	failure
}

// MySQLFailures returns the single failures.
func MySQLFailures() []MySQLFailure {
	ofMySQL := func(kind fault.Kind) func(string, string, roles) fault.Fault {
		return func(center, _ string, _ roles) fault.Fault {
			return fault.Fault{Kind: kind, Center: center, Process: "mysql"}
		}
	}
	return []MySQLFailure{
		{"primary-center", failure{ofPrimary: true, fault: ofCenter(fault.PowerOff)}},
		{"standby-node", failure{fault: ofNode(fault.PowerOffNode)}},
		{"primary-crash", failure{ofPrimary: true, cannotStart: true, fault: ofMySQL(fault.Kill)}},
		{"standby-center", failure{fault: ofCenter(fault.PowerOff)}},
		{"primary-hang", failure{ofPrimary: true, fault: ofMySQL(fault.Stop)}},
		{"standby-link", failure{fault: ofReplicationLink}},
		{"primary-node", failure{ofPrimary: true, fault: ofNode(fault.PowerOffNode)}},
		{"primary-disk", failure{ofPrimary: true, fault: ofNode(fault.FailVolume)}},
	}
}

// AwaitRoles waits until the ledger should survive the failure, and returns the centers of its primary and standby.
// It approves the re-clone of replicas with errant transactions.
func (x MySQLFailure) AwaitRoles(ctx context.Context, f *Fleet) (primary, standby string, err error) {
	if err := f.awaitReplicasWithApproval(ctx); err != nil {
		return "", "", err
	}
	// AwaitQuorum expects no quorum while the remote replica reconnects, as it does when it ceases to be the stand-in.
	if err := f.await(ctx, 3*time.Minute, "the ledger has a quorum", func(ctx context.Context) (string, error) {
		d, err := f.Dataset(ctx)
		if err != nil || d.Status.Quorum != nil && !d.Status.Quorum.Ending {
			return "", err
		}
		return "the members are: " + states(d), nil
	}); err != nil {
		return "", "", err
	}
	r, err := x.awaitRoles(ctx, f)
	return r.primary, r.standby, err
}

// Inject makes the component fail, and returns the function that repairs it.
func (x MySQLFailure) Inject(ctx context.Context, f *Fleet, primary, standby string) (repair func(context.Context) error, err error) {
	r := roles{primary, standby}
	node, repair := x.affected(r)+"-worker1", f.Repair
	if x.cannotStart {
		// MySQL cannot start without its data dictionary.
		if err := f.renameMySQLFiles(ctx, node, "mysql.ibd", "mysql.lost"); err != nil {
			return nil, err
		}
		repair = func(ctx context.Context) error { return f.renameMySQLFiles(ctx, node, "mysql.lost", "mysql.ibd") }
	}
	injected := x.fault(x.affected(r), node, r)
	if injected.Kind == fault.FailVolume {
		// The node restarts for the repair, because a container that keeps running keeps the failed mount.
		repair = func(ctx context.Context) error {
			_, err := f.Inject(ctx, ofNode(fault.PowerOffNode)(x.affected(r), node, r))
			return errors.Join(err, f.Repair(ctx))
		}
	}
	_, err = f.Inject(ctx, injected)
	return repair, err
}

// renameMySQLFiles renames a file in each of a node's data directories that has it.
func (f *Fleet) renameMySQLFiles(ctx context.Context, node, from, to string) error {
	command, err := f.Lab.Command(ctx, node, "sh", "-ec", `for file in "$0"/*/data/"$1"; do mv "$file" "${file%/*}/$2"; done`, MySQLVolume, from, to)
	if err != nil {
		return err
	}
	if out, err := command.CombinedOutput(); err != nil {
		return fmt.Errorf("rename %s on %s: %w: %s", from, node, err, out)
	}
	return nil
}

func (f *Fleet) awaitReplicasWithApproval(ctx context.Context) error {
	approved := map[string]bool{}
	return f.awaitEvery(ctx, 5*poll, 5*time.Minute, "every replica streams", func(ctx context.Context) (string, error) {
		d, err := f.Dataset(ctx)
		if err != nil {
			return "", err
		}
		streaming := 0
		for _, m := range d.Status.Members {
			switch {
			case m.State == v1alpha1.StateStreaming && m.Epoch == d.Status.Epoch:
				streaming++
			case m.State == v1alpha1.StateDiverged && !approved[m.Cluster]:
				discard := v1alpha1.Discard{Namespace: d.Namespace, Dataset: d.Name, Cluster: m.Cluster, Epoch: d.Status.Epoch}
				if _, err := f.Tripodctl(ctx, "approve", discard.Subject()); err != nil {
					return "", err
				}
				approved[m.Cluster] = true
				f.tell("approved the re-clone of " + m.Cluster + ": " + m.Message)
			}
		}
		if streaming < len(d.Spec.Members)-1 {
			return "the members are: " + states(d), nil
		}
		return "", nil
	})
}
