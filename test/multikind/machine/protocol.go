// Package machine is the power, the disk and the first process of one center of a
// lab: a set of Linux namespaces (mount, process, host name, IPC, network) whose
// PID 1 is this package's Run. When that process is killed the kernel takes
// everything else in the center with it, mounts included, which is what a power
// cut does.
//
// Inside a machine the usual paths are the center's own: /var/lib and /tmp are on
// its disk, /var/log is a directory of the host, and /run is empty at every boot.
// /usr and /etc are the toolbox's.
package machine

import (
	"context"
	"fmt"
	"net"
	"net/rpc"
	"time"

	"tripod.dev/tripod/test/toolbox/rootfs"
)

// Layout says which host folders a machine sees, and by which name. All paths are
// absolute host paths that exist when the machine boots.
type Layout struct {
	// Hostname is the machine's host name.
	Hostname string `json:"hostname"`
	// Disk is the block device that is mounted at DiskDir.
	Disk string `json:"disk"`
	// Lib and Log become HostDir and /var/log.
	Lib string `json:"lib"`
	Log string `json:"log"`
	// SAN becomes SANDir. It is the same directory for all machines of a lab.
	SAN string `json:"san"`
	// Programs becomes BinDir.
	Programs string `json:"programs"`
	// Toolbox provides /usr and /etc.
	Toolbox rootfs.Root `json:"toolbox"`
}

// BinDir is where a machine sees the lab's programs.
const BinDir = "/run/tripod/bin"

// DiskDir is the root of a machine's disk. Its directories lib and tmp are /var/lib and /tmp.
const DiskDir = "/run/disk"

// DiskOptions are the ext4 mount options of a machine's disk and volume. With auto_da_alloc, ext4 would
// flush a file that replaces another one, and so hide a missing fsync. The host keeps its power, so a write that has
// reached the image is durable, and nobarrier saves a second journal commit on the host. discard keeps the image small.
const DiskOptions = "errors=remount-ro,noauto_da_alloc,nobarrier,noinit_itable,discard"

// HostDir is where a machine sees its directory lib of the host. Writes to it survive a power loss without an fsync.
const HostDir = "/run/lib"

// SANDir is where a machine sees the storage that all centers share.
const SANDir = "/run/tripod/san"

// SearchPath is the PATH variable of a machine's processes.
const SearchPath = "PATH=" + BinDir + ":/usr/sbin:/usr/bin"

// Process is a program to start in a machine. Its output is appended to
// /var/log/NAME.log.
type Process struct {
	Name string
	Argv []string
	Env  []string
	// Nice is the process's priority, -20 to 19; lower is more.
	Nice int
}

// Status is what PID 1 knows of a process it started.
type Status struct {
	Process
	// PID is the number inside the machine, not on the host.
	PID     int
	Running bool
	// Exit describes how the process ended; empty while it runs.
	Exit      string
	StartedAt time.Time
}

// Client talks to a machine's PID 1. It may be used concurrently.
type Client struct {
	conn *rpc.Client
}

// Dial connects to the machine that listens on the Unix socket path. An error
// means that no machine is running there.
func Dial(ctx context.Context, path string) (*Client, error) {
	var dialer net.Dialer
	conn, err := dialer.DialContext(ctx, "unix", path)
	if err != nil {
		return nil, fmt.Errorf("dial machine: %w", err)
	}
	return &Client{conn: rpc.NewClient(conn)}, nil
}

// Close ends the connection; the machine goes on.
func (c *Client) Close() error { return c.conn.Close() }

// Start starts p. It is an error if a process of that name is running.
func (c *Client) Start(ctx context.Context, p Process) error {
	var status Status
	return c.call(ctx, "Machine.Start", p, &status)
}

// List returns the processes started since boot: the newest one of each name.
func (c *Client) List(ctx context.Context) (map[string]Status, error) {
	processes := map[string]Status{}
	err := c.call(ctx, "Machine.List", struct{}{}, &processes)
	return processes, err
}

func (c *Client) call(ctx context.Context, method string, request, reply any) error {
	call := c.conn.Go(method, request, reply, make(chan *rpc.Call, 1))
	select {
	case <-call.Done:
		if call.Error != nil {
			return fmt.Errorf("call %s: %w", method, call.Error)
		}
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}
