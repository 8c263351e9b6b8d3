package peers

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"

	"tripod.dev/tripod/test/multikind/center"
	"tripod.dev/tripod/test/multikind/lab"
	"tripod.dev/tripod/test/multikind/machine"
	"tripod.dev/tripod/test/multikind/scenario"
)

// colocatedPatroni is Patroni in Tripod's lab. Each center has an etcd member beside the hub member, and a Patroni node
// on the node and the volume of Tripod's database. Both have the CPU priority of a hub member.
type colocatedPatroni struct {
	peer
	name string
}

// StartPatroni starts Patroni beside the ledger. Quorum mode needs Patroni 4, which refuses a TTL under 20 s.
// So that version is for the standby's failures, where the TTL does not matter, and version 3.0 has a TTL of 5 s.
func StartPatroni(ctx context.Context, l *lab.Lab, quorum bool) (scenario.Peer, error) {
	p, name := peer{lab: l, nice: hubNice}, "patroni-strict"
	files := []string{"prelude", "patroni", "patroni-strict"}
	if quorum {
		name, files = "patroni-quorum", append(files, "patroni-quorum")
	}
	if err := p.read(files...); err != nil {
		return nil, err
	}
	c, first := colocatedPatroni{p, name}, l.Centers()[0]
	// The node that starts first becomes the primary.
	if err := c.start(ctx, first); err != nil {
		return nil, err
	}
	if err := retry(ctx, 2*time.Minute, func(ctx context.Context) error { return c.request(ctx, first.Name, "primary", "") }); err != nil {
		return nil, err
	}
	if err := c.AwaitRoles(ctx, first.Name, l.Centers()[1].Name); err != nil {
		return nil, err
	}
	return c, c.run(ctx, first.Name, "create_ledger")
}

func (c colocatedPatroni) Name() string { return c.name }

// node returns the node that runs a center's database.
func (c colocatedPatroni) node(name string) (node center.Plan) {
	for _, plan := range c.lab.Centers() {
		if plan.Name == name {
			node = plan
		}
	}
	if len(node.Workers) > 0 {
		return node.Workers[0]
	}
	return node
}

func (c colocatedPatroni) Address(center string) string {
	return c.node(center).Address.String() + ":5432"
}

// start starts every etcd member, and the Patroni nodes of the given centers, unless they are running.
func (c colocatedPatroni) start(ctx context.Context, centers ...center.Plan) (err error) {
	for _, at := range c.lab.Centers() {
		err = errors.Join(err, c.lab.Start(ctx, at.Name, machine.Process{Name: "patroni-etcd", Argv: c.arguments(at, "consensus"), Nice: c.nice}))
	}
	for _, at := range centers {
		node := c.node(at.Name)
		// The volume's root is above the directory that pods see.
		argv := append([]string{"/bin/sh", "-c", `install -d -o postgres /run/volume/peer && exec "$@"`, "sh"}, c.arguments(node, "node "+at.Name)...)
		err = errors.Join(err, c.lab.Start(ctx, node.Name, machine.Process{Name: "patroni", Argv: argv, Nice: c.nice}))
	}
	return err
}

func (c colocatedPatroni) AwaitRoles(ctx context.Context, primary, standby string) error {
	if err := c.start(ctx, c.lab.Centers()...); err != nil {
		return err
	}
	hasRoles := func(ctx context.Context, primary, standby string) error {
		synchronous := "sync"
		if c.name == "patroni-quorum" {
			synchronous = "quorum"
		}
		return errors.Join(c.request(ctx, primary, "primary", ""), c.request(ctx, standby, synchronous, ""), c.run(ctx, primary, "streams_to_both"))
	}
	return retry(ctx, 3*time.Minute, func(ctx context.Context) error {
		if c.request(ctx, standby, "primary", "") == nil && hasRoles(ctx, standby, primary) == nil {
			if err := c.request(ctx, standby, "switchover", fmt.Sprintf(`{"leader": %q, "candidate": %q}`, standby, primary)); err != nil {
				return err
			}
		}
		return hasRoles(ctx, primary, standby)
	})
}

// request calls a node's REST API, with POST if there is a body.
func (c colocatedPatroni) request(ctx context.Context, center, path, body string) error {
	ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()
	method := http.MethodGet
	if body != "" {
		method = http.MethodPost
	}
	request, err := http.NewRequestWithContext(ctx, method, fmt.Sprintf("http://%s:8008/%s", c.node(center).Address, path), strings.NewReader(body))
	if err != nil {
		return err
	}
	response, err := (&http.Transport{DisableKeepAlives: true}).RoundTrip(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if text, _ := io.ReadAll(response.Body); response.StatusCode != http.StatusOK {
		return fmt.Errorf("%s %s in %s: %s: %s", method, path, center, response.Status, text)
	}
	return nil
}

func (c colocatedPatroni) run(ctx context.Context, center, function string) error {
	_, err := c.callOn(ctx, c.node(center), function)
	return err
}

func (c colocatedPatroni) Inject(ctx context.Context, component, center string) error {
	if function := map[string]string{"primary-crash": "damage", "primary-hang": "hang"}[component]; function != "" {
		return c.run(ctx, center, function)
	}
	return nil
}

func (c colocatedPatroni) Repair(ctx context.Context, component, center string) error {
	if component == "primary-crash" || component == "primary-hang" || component == "primary-disk" {
		return c.run(ctx, center, "reset")
	}
	return nil
}
