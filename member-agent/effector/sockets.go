package effector

import (
	"context"
	"fmt"
	"time"

	"tripod.dev/tripod/failover/driver/socket"
)

// socketPingTicks is how often, in ticks, an out-of-process driver is pinged. The ping serves only the log,
// because calls detect a missing driver themselves.
const socketPingTicks = 5

// addSocketDrivers adds the drivers that are reached through a socket. The released built-in driver keeps its name,
// so that a line of configuration cannot hand its datasets to another driver.
func (e *Effector) addSocketDrivers(sockets map[string]string) error {
	for name, path := range sockets {
		if e.drivers[name] != nil {
			return fmt.Errorf("driver %s is built in: give the external driver at socket %s another name in --drivers", name, path)
		}
		client, err := socket.New(name, path)
		if err != nil {
			return fmt.Errorf("cannot set up an external dataset driver: %w", err)
		}
		e.drivers[name] = client
	}
	return nil
}

// watchSockets logs which drivers answer, at start and on each change, until ctx ends.
func (e *Effector) watchSockets(ctx context.Context) {
	if len(e.cfg.Sockets) == 0 {
		return
	}
	every := time.NewTicker(socketPingTicks * e.cfg.Tick)
	defer every.Stop()
	reported := map[string]string{}
	for {
		for name := range e.cfg.Sockets {
			if client, ok := e.drivers[name].(*socket.Client); ok {
				reported[name] = e.logDriver(ctx, client, reported[name])
			}
		}
		select {
		case <-every.C:
		case <-ctx.Done():
			return
		}
	}
}

func (e *Effector) logDriver(ctx context.Context, client *socket.Client, before string) string {
	ctx, cancel := context.WithTimeout(ctx, e.cfg.Tick)
	defer cancel()
	err := client.Check(ctx)
	id := client.Identity()
	switch {
	case err != nil && before != err.Error():
		e.cfg.Log.Warn("an external dataset driver does not answer on its socket", "driver", id.Name, "error", err)
		return err.Error()
	case err == nil && before != id.Version:
		e.cfg.Log.Info("driver answers", "driver", id.Name, "version", id.Version, "zeroLoss", id.ZeroLoss)
		return id.Version
	}
	return before
}
