package main

import "tripod.dev/tripod/hub/api/buildversion"

func init() { version = buildversion.Complete(version) }
