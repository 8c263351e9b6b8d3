package volumes

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"sync/atomic"

	"github.com/container-storage-interface/spec/lib/go/csi"

	"tripod.dev/tripod/test/bench/report"
	"tripod.dev/tripod/test/multikind/storage"
)

const (
	sentRow    = "state/sent/1%-of-1GiB"
	blockBytes = 4096
	blocks     = 1 << 18
	volume     = "data"
)

// Sent counts the bytes that bring a copy of a file level again after one in a hundred of its
// blocks was overwritten. A count does not vary, so there is one round.
func Sent(ctx context.Context, plan report.Plan, folder string) (err error) {
	if !plan.Wants(sentRow) {
		return nil
	}
	var sides [2]*array
	for i := range sides {
		if sides[i], err = openArray(ctx, filepath.Join(folder, strconv.Itoa(i))); err != nil {
			return err
		}
		defer func() { err = errors.Join(err, sides[i].close(context.WithoutCancel(ctx))) }()
	}
	from, to := sides[0], sides[1]
	ours, err := mirrorChange(ctx, from, to)
	if err != nil {
		return err
	}
	theirs, err := from.count(ctx, "btrfs send -q -p before after | wc -c")
	if err != nil {
		return err
	}
	return report.Row{Bench: sentRow, Ours: ours / 1e6, Peer: "btrfs send", Theirs: theirs / 1e6, Unit: "MB", Better: report.Lower}.Print(plan.Out)
}

// mirrorChange mirrors a file, changes it, and returns what the second synchronisation took. It
// leaves the snapshots before and after in the first pool.
func mirrorChange(ctx context.Context, from, to *array) (float64, error) {
	primary, secondary := storage.NewMirror(from.pool, storage.NewPeers(to.address())), storage.NewMirror(to.pool, storage.NewPeers(from.address()))
	file := filepath.Join(from.pool.VolumePath(volume), "file")
	for _, step := range []struct {
		snapshot string
		blocks   int
	}{{"before", blocks}, {"after", blocks / 100}} {
		if err := overwrite(file, step.blocks); err != nil {
			return 0, err
		}
		if _, err := from.count(ctx, "btrfs subvolume snapshot -r volumes/data "+step.snapshot); err != nil {
			return 0, err
		}
		from.sent.Store(0)
		to.sent.Store(0)
		for range 2 { // a first copy is announced in a round of its own
			order := storage.Order{Name: volume, Volumes: map[string]string{volume: volume}, Role: storage.Primary}
			_, sent := primary.Round(ctx, order)
			order.Role = storage.Secondary
			_, received := secondary.Round(ctx, order)
			if err := errors.Join(sent, received); err != nil {
				return 0, err
			}
		}
	}
	_, err := to.count(ctx, "cmp sets/data/*/data/file "+file)
	return float64(from.sent.Load() + to.sent.Load()), err
}

// overwrite gives n blocks of the file new content: all in order, or n that are scattered.
func overwrite(path string, n int) error {
	file, err := os.OpenFile(path, os.O_CREATE|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	noise := rand.NewChaCha8([32]byte{byte(n)})
	if n == blocks {
		_, err = io.CopyN(file, noise, blocks*blockBytes)
		return errors.Join(err, file.Close())
	}
	for _, block := range rand.New(noise).Perm(blocks)[:n] {
		if _, err = io.CopyN(io.NewOffsetWriter(file, int64(block)*blockBytes), noise, blockBytes); err != nil {
			break
		}
	}
	return errors.Join(err, file.Close())
}

// array is a pool with one volume, whose answers to its peer are counted.
type array struct {
	root   string
	pool   *storage.Pool
	server *httptest.Server
	sent   atomic.Int64
}

func openArray(ctx context.Context, folder string) (*array, error) {
	root, err := storage.MountDisk(ctx, folder)
	if err != nil {
		return nil, err
	}
	a := &array{root: root}
	a.server = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		a.pool.PeerService().ServeHTTP(counted{w, &a.sent}, r)
	}))
	if a.pool, err = storage.OpenPool(root); err == nil {
		_, err = a.pool.Controller().CreateVolume(ctx, &csi.CreateVolumeRequest{Name: volume})
	}
	if err != nil {
		return nil, errors.Join(err, a.close(context.WithoutCancel(ctx)))
	}
	return a, nil
}

func (a *array) address() string { return a.server.Listener.Addr().String() }

func (a *array) close(ctx context.Context) error {
	a.server.Close()
	return errors.Join(exec.CommandContext(ctx, "umount", a.root).Run(), os.RemoveAll(filepath.Dir(a.root)))
}

// count runs a shell's command line in the pool, and adds up the numbers that it prints.
func (a *array) count(ctx context.Context, line string) (sum float64, _ error) {
	command := exec.CommandContext(ctx, "sh", "-c", line)
	command.Dir = a.root
	out, err := command.CombinedOutput()
	if err != nil {
		return 0, fmt.Errorf("run %s: %w: %s", line, err, out)
	}
	for _, digits := range regexp.MustCompile(`\d+`).FindAll(out, -1) {
		n, _ := strconv.ParseFloat(string(digits), 64) // digits are a number
		sum += n
	}
	return sum, nil
}

type counted struct {
	http.ResponseWriter
	bytes *atomic.Int64
}

// Write implements io.Writer.
func (c counted) Write(p []byte) (int, error) {
	c.bytes.Add(int64(len(p)))
	return c.ResponseWriter.Write(p)
}
