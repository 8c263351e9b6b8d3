package trafficbench

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"time"

	"golang.org/x/sync/errgroup"

	"tripod.dev/tripod/test/multikind/center"
	"tripod.dev/tripod/test/multikind/center/pki"
	"tripod.dev/tripod/test/multikind/internal/httpload"
	"tripod.dev/tripod/test/multikind/lab"
	"tripod.dev/tripod/test/multikind/machine"
)

// peers runs HAProxy and a standalone Traefik on each center's node.
type peers struct{ lab *lab.Lab }

func (p peers) start(ctx context.Context) error {
	for _, c := range p.lab.Centers() {
		_, err := pki.OpenAuthority(p.path(c, ""), "standalone")
		err = errors.Join(err, p.write(c, "haproxy.cfg", 1), p.write(c, "traefik.yaml", 1),
			p.lab.Start(ctx, c.Name, machine.Process{Name: "haproxy", Argv: []string{"/usr/sbin/haproxy", "-f", "/tmp/haproxy.cfg"}}),
			p.lab.Start(ctx, c.Name, machine.Process{Name: "standalone-traefik", Argv: []string{machine.BinDir + "/traefik",
				"--global.checkNewVersion=false", "--global.sendAnonymousUsage=false", "--entryPoints.web.address=:" + traefikPort,
				"--providers.providersThrottleDuration=10ms", "--providers.file.filename=/tmp/traefik.yaml"}}))
		if err != nil {
			return fmt.Errorf("start the peers in %s (`make toolbox SETS=peers` provides HAProxy): %w", c.Name, err)
		}
	}
	return nil
}

// path returns where the host sees a file in a node's /tmp.
func (p peers) path(c center.Plan, name string) string {
	return filepath.Join(p.lab.Folder(c.Name), "tmp", name)
}

// write replaces a configuration file atomically.
func (p peers) write(c center.Plan, name string, weight int) error {
	text, err := render(p.lab, name, weight)
	if err != nil {
		return err
	}
	path := p.path(c, name)
	return errors.Join(os.WriteFile(path+".new", text.Bytes(), 0o644), os.Rename(path+".new", path))
}

func (p peers) inEveryCenter(do func(center.Plan) error) error {
	var group errgroup.Group
	for _, c := range p.lab.Centers() {
		group.Go(func() error { return do(c) })
	}
	return group.Wait()
}

func (p peers) setHAProxyWeight(ctx context.Context, weight int) error {
	return p.inEveryCenter(func(c center.Plan) error {
		conn, err := (&net.Dialer{}).DialContext(ctx, "unix", p.path(c, "haproxy.sock"))
		if err != nil {
			return err
		}
		defer conn.Close()
		_, err = fmt.Fprintf(conn, "set weight api/%s %d\n", p.lab.Centers()[0].Name, weight)
		if err := errors.Join(err, conn.SetDeadline(time.Now().Add(changeTimeout))); err != nil {
			return err
		}
		reply, err := io.ReadAll(conn)
		if len(bytes.TrimSpace(reply)) > 0 {
			return fmt.Errorf("HAProxy in %s rejected the weight: %s", c.Name, reply)
		}
		return err
	})
}

func (p peers) setTraefikWeight(ctx context.Context, weight int) error {
	return p.inEveryCenter(func(c center.Plan) error {
		if err := p.write(c, "traefik.yaml", weight); err != nil {
			return err
		}
		probe := httpload.Request{Address: net.JoinHostPort(c.Address.String(), traefikPort), Path: "/proof-of-weight"}
		return retry(ctx, 5*time.Millisecond, changeTimeout, func() error {
			if result := probe.Send(ctx, 1)[0]; result.Header.Get("Weight") != strconv.Itoa(weight) {
				return fmt.Errorf("Traefik in %s does not use the weight %d: %w", c.Name, weight, result.Err)
			}
			return nil
		})
	})
}
