package traffic

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/prometheus/client_golang/prometheus"
	"k8s.io/client-go/rest"

	"tripod.dev/tripod/hub/api/textfile"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// Kind is a driver that a hub member can open: its line in failover/traffic/builtin.
type Kind struct {
	// Name is the driver's in spec.drivers and under traffic in hub.yaml, in any letter case.
	Name string
	// Configure checks the driver's settings, without I/O. It is called on every member,
	// also without settings: a driver that needs some is then off (ErrOff).
	Configure func(Settings) (Opener, error)
}

// Opener makes a driver, and starts nothing. The Entry is given its Kind's name.
type Opener func(Member) (Entry, error)

// Settings are one driver's part of hub.yaml, as JSON. Only that driver reads them.
type Settings []byte

// lineOfJSON begins textfile's messages, and is no line of the file that people wrote.
var lineOfJSON = regexp.MustCompile(`(?m)^line \d+: `)

// Decode fills the struct that into points to, by its JSON tags. The error names every unknown
// field and every value of the wrong form.
func (s Settings) Decode(into any) error {
	if err := textfile.DecodeYAML(s, into); err != nil {
		return errors.New(strings.Replace(lineOfJSON.ReplaceAllString(err.Error(), ""), "the file must", "the settings must", 1))
	}
	return nil
}

// Member is what a hub member gives to a driver.
type Member struct {
	// Configured are the hub's members in this member's configuration. Current returns those
	// that the hub has committed, which are none before this member has joined; it may be nil.
	Configured []Peer
	Current    func() []Peer
	// Stored is for a driver that must answer while the hub has no majority; it may be nil.
	Stored Stored
	// Carries is true for the services whose routes the driver gets. Kinds.Open sets it.
	Carries func(*v1alpha1.GlobalService) bool
	// ClusterConfig reaches a cluster's API server with its agent's permissions; it may be nil.
	// Clients that are created from the result share the member's connections.
	ClusterConfig func(cluster string) *rest.Config
	Registerer    prometheus.Registerer
	Log           *slog.Logger
}

// Peer is a hub member, with its host name or IP address.
type Peer struct{ Name, Address string }

// Stored is the member's own copy of the hub's state, below its API server.
type Stored interface {
	// GlobalServices returns the services as applied here. It fails if the member has
	// reason to distrust its data.
	GlobalServices(ctx context.Context) ([]*v1alpha1.GlobalService, error)
	// HasLeader reports whether the member knows a leader now.
	HasLeader() bool
	// Linearize returns when the member has applied every write acknowledged before the call.
	Linearize(ctx context.Context) error
}

// Kinds hold each name once. The first is the default: see List.
type Kinds []Kind

// Check names everything that is wrong in the drivers' settings, which are keyed by name.
func (ks Kinds) Check(settings map[string]json.RawMessage) error {
	_, err := ks.configure(settings)
	return err
}

// Open makes the drivers of one hub member.
func (ks Kinds) Open(settings map[string]json.RawMessage, member Member) (List, error) {
	openers, err := ks.configure(settings)
	if err != nil {
		return nil, err
	}
	list := make(List, len(ks))
	for i, k := range ks {
		member.Carries = func(g *v1alpha1.GlobalService) bool { return list.Carries(k.Name, g) }
		if list[i], err = openers[i](member); err != nil {
			return nil, fmt.Errorf("traffic driver %s: %w", k.Name, err)
		}
		list[i].Name = k.Name
	}
	return list, nil
}

func (ks Kinds) configure(settings map[string]json.RawMessage) ([]Opener, error) {
	var wrong []error
	own := map[int]Settings{}
	for _, name := range slices.Sorted(maps.Keys(settings)) {
		i := slices.IndexFunc(ks, func(k Kind) bool { return strings.EqualFold(k.Name, name) })
		switch _, twice := own[i]; {
		case i < 0:
			wrong = append(wrong, fmt.Errorf("the section \"traffic\" has settings for %.63q, which is not a traffic driver of this hub: use %s", name, ks.names()))
		case twice:
			wrong = append(wrong, fmt.Errorf("traffic driver %s is configured twice: remove one of the two configurations", ks[i].Name))
		default:
			own[i] = Settings(settings[name])
		}
	}
	openers := make([]Opener, len(ks))
	for i, k := range ks {
		var err error
		if openers[i], err = k.Configure(own[i]); err != nil {
			wrong = append(wrong, fmt.Errorf("traffic driver %s: %w", k.Name, err))
		}
	}
	return openers, errors.Join(wrong...)
}

func (ks Kinds) names() string {
	names := make([]string, len(ks))
	for i, k := range ks {
		names[i] = k.Name
	}
	return strings.Join(names, " or ")
}
