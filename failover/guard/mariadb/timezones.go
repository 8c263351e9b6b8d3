package mariadb

import (
	"context"
	"os"

	"tripod.dev/tripod/failover/guard/internal/mysqlfamily"
	"tripod.dev/tripod/internal/durable"
	"tripod.dev/tripod/internal/mysql/server"
)

const (
	zoneinfo = "/usr/share/zoneinfo"
	// loadingTimeZones is in the data directory while the time zone tables may be incomplete.
	loadingTimeZones = "tripod.loading-time-zones"
)

// loadTimeZones fills the copy's empty time zone tables from the image, as the entry point of the
// official image does. A clone gets those of its source. Tables that have rows are left alone.
func (p *place) loadTimeZones(ctx context.Context, c *server.Client) error {
	if p.Adopt != "" {
		return nil // loading them would extend the downtime of a takeover
	}
	marker := p.Data(loadingTimeZones)
	zone, err := c.Row(ctx, "SELECT 1 FROM mysql.time_zone_name LIMIT 1")
	if err != nil || zone != nil && !mysqlfamily.Exists(marker) {
		return err
	}
	if _, err := os.Stat(zoneinfo); err != nil {
		return err
	}
	if err := durable.WriteFile(marker, nil, 0o600); err != nil {
		return err
	}
	if err := p.load(ctx, p.Tool("bin/mariadb-tzinfo-to-sql", zoneinfo)); err != nil {
		return err
	}
	return os.Remove(marker)
}
