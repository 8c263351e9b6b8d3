package main

import (
	"tripod.dev/tripod/hub"
	"tripod.dev/tripod/hub/api/buildversion"
)

func init() { hub.Version = buildversion.Complete(hub.Version) }
