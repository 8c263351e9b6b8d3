package main

import (
	"fmt"

	"tripod.dev/tripod/failover/guard/archiver"
	"tripod.dev/tripod/failover/guard/mariadb"
	"tripod.dev/tripod/failover/guard/mysql"
	"tripod.dev/tripod/failover/guard/postgresql/walarchive"
)

// archiveDrivers has the constructor of each driver that can be archived.
var archiveDrivers = map[string]func(archiver.Place) archiver.Driver{
	"mariadb":    mariadb.NewArchiveDriver,
	"mysql":      mysql.NewArchiveDriver,
	"postgresql": walarchive.New,
}

func archiveDriver(name string, place archiver.Place) (archiver.Driver, error) {
	open, ok := archiveDrivers[name]
	if !ok {
		return nil, fmt.Errorf("this tripod-guard cannot archive or restore a database of the driver %q. Upgrade the guard's image", name)
	}
	return open(place), nil
}
