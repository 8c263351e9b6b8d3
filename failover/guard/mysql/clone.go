package mysql

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"tripod.dev/tripod/failover/guard/internal/mysqlfamily"
	"tripod.dev/tripod/internal/mysql/server"
	"tripod.dev/tripod/internal/retry"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

// Copy replaces the data directory by a clone of the source. No server opens the present directory
// meanwhile, so an interrupted clone leaves it, and any errant transactions in it, unchanged.
func (c copier) Copy(ctx context.Context, source *agentv1.SourceFacts, epoch int64, keepAside bool) error {
	if !keepAside {
		if err := c.requireNoErrantTransactions(ctx, source); err != nil {
			return err
		}
	}
	old, err := c.RetiredPath(epoch, keepAside)
	if err := errors.Join(err, c.checkVersion(ctx)); err != nil {
		return err
	}
	if err = c.clone(ctx, source.GetAddress()); err == nil {
		// The clone of a replica has that replica's source.
		err = c.complete(ctx, nil, func(db *server.Client) error { return db.Exec(ctx, "RESET REPLICA ALL") })
	}
	if err != nil {
		return errors.Join(fmt.Errorf("cannot clone the database at %s: %w", source.GetAddress(), err), removeBuild(c.Volume.Path(mysqlfamily.NewData)))
	}
	return c.Swap(old)
}

// requireNoErrantTransactions repeats the driver's measurement, because the server may have run since.
func (c copier) requireNoErrantTransactions(ctx context.Context, source *agentv1.SourceFacts) error {
	files, err := os.ReadDir(c.Data())
	if errors.Is(err, os.ErrNotExist) || err == nil && len(files) == 0 || mysqlfamily.Exists(c.Data(mysqlfamily.UnusedMarker)) {
		return nil
	}
	found, err := c.Measure(ctx, source)
	if err == nil && (!found.GetMeasured() || found.GetCommits() > 0) {
		err = errors.New("the replica may have transactions that the primary lacks, so replacing its data requires an approval")
	}
	return err
}

// clone fills the new data directory. CLONE INSTANCE needs a running recipient, which is a temporary, empty database.
func (c copier) clone(ctx context.Context, address string) error {
	host, port, err := splitAddress(address)
	if err != nil {
		return err
	}
	donor, password, err := c.ConnectToSource(ctx, address)
	if err != nil {
		return err
	}
	defer donor.Close()
	// The plugin requires the donor's character set and collation on the recipient.
	options, err := donor.Row(ctx, "SELECT @@GLOBAL.character_set_server AS character_set_server, @@GLOBAL.collation_server AS collation_server")
	if err := errors.Join(err, donor.Exec(ctx, "DO GET_LOCK(concat(?, md5(?)), 0)", mysqlfamily.CloningLock, c.Cluster)); err != nil {
		return err
	}
	temporary, target := c.Volume.Path("tripod", "clone-recipient"), c.Volume.Path(mysqlfamily.NewData)
	defer os.RemoveAll(temporary)
	// The plugin creates its target itself, and the database's user cannot write to the root of the volume.
	data, cloned := filepath.Join(temporary, "data"), filepath.Join(temporary, "cloned")
	if err := errors.Join(removeBuild(target), os.RemoveAll(temporary), c.MakeDirectory(temporary), c.initialize(ctx, data)); err != nil {
		return err
	}
	arguments := slices.Concat(isolated, []string{fmt.Sprintf("--clone-valid-donor-list=%s:%d", host, port)})
	if trust := c.Certificates.Trust(); trust.Verifies() {
		arguments = append(arguments, "--clone-ssl-ca="+trust.File)
	}
	recipient, err := c.launch(ctx, data, options, arguments)
	if err != nil {
		return err
	}
	err = retry.Poll(ctx, time.Second, func() (bool, error) {
		if restoring, err := isRestoringDump(ctx, donor); err != nil || restoring {
			return false, err
		}
		err := recipient.Exec(ctx, "CLONE INSTANCE FROM ?@?:? IDENTIFIED BY ? DATA DIRECTORY = ? REQUIRE SSL", server.ReplicationUser, host, port, password, cloned)
		restoring := false
		if err == nil {
			restoring, err = isRestoringDump(ctx, donor)
		}
		if donorIsBusy(err) || restoring {
			return false, os.RemoveAll(cloned)
		}
		return true, err
	})
	if recipient.Kill(); err != nil {
		return err
	}
	return os.Rename(cloned, target)
}

// donorIsBusy recognizes ER_CLONE_TOO_MANY_CONCURRENT_CLONES. A donor serves one clone at a time.
func donorIsBusy(err error) bool {
	const cloneDonorError = 3862
	return server.ErrorNumber(err) == cloneDonorError && strings.Contains(err.Error(), ": 3634 :")
}

func splitAddress(address string) (host string, port int, err error) {
	host, service, _ := net.SplitHostPort(address)
	if port, err = strconv.Atoi(service); err != nil {
		return "", 0, fmt.Errorf("the database address %q is not HOST:PORT", address)
	}
	return host, port, nil
}
