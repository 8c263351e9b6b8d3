package guard

import (
	"errors"
	"fmt"
	"log/slog"
	"time"
)

// Config of a guard. Zero values get the LAN profile's defaults.
type Config struct {
	// Identity comes from the guard's certificate.
	Identity Identity
	// Credentials are read again at every dial, so a renewed file is used.
	Credentials Credentials
	// Agents are HOST:PORT; a host is resolved to all its addresses, again and
	// again.
	Agents []string
	// Hubs are asked only while no agent answers, beside those of the credentials.
	Hubs []string
	// Driver names the kind of the database; ReleasedDriver if empty.
	Driver string
	// Pod is the guard's name towards an agent.
	Pod string
	// Address is HOST:PORT where the pods of this cluster reach the database.
	Address string
	Version string
	// KeyExposure says why the database can read the guard's key, or is empty. Preflight shows it as a warning.
	KeyExposure string

	Tick   time.Duration
	Margin time.Duration
	Clock  Clock
	Log    *slog.Logger

	usesBootClock bool
}

func (c Config) withDefaults() Config {
	if c.Driver == "" {
		c.Driver = ReleasedDriver
	}
	if c.Tick == 0 {
		c.Tick = time.Second
	}
	if c.Margin == 0 {
		c.Margin = 500 * time.Millisecond
	}
	if c.Clock == nil {
		c.Clock, c.usesBootClock = BootClock, true
	}
	if c.Log == nil {
		c.Log = slog.New(slog.DiscardHandler)
	}
	return c
}

// Validate names the first thing that cannot work.
func (c Config) Validate() error {
	switch {
	case c.Identity.Cluster == "" || c.Identity.Namespace == "" || c.Identity.Dataset == "":
		return errors.New("tripod-guard's certificate must name a cluster, a namespace and a dataset: mount the Secret that the agent creates for the dataset")
	case len(c.Agents) == 0:
		return errors.New("no agent address is configured. Set --agents to at least one HOST:PORT")
	case c.Address == "":
		return errors.New("the database's address is empty. Set --address to the HOST:PORT where other pods reach the database")
	case c.Margin < 0 || c.Tick < 0:
		return fmt.Errorf("--tick (%v) and --margin (%v) must be positive", c.Tick, c.Margin)
	}
	return nil
}
