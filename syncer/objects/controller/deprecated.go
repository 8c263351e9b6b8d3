// Package controller keeps released names compiling.
//
// Deprecated: use tripod.dev/tripod/standby/controller.
package controller

import moved "tripod.dev/tripod/standby/controller"

// These types are aliases.
type (
	Catalog    = moved.Catalog
	Config     = moved.Config
	Controller = moved.Controller
)

// New forwards to the implementation.
func New(config Config) (*Controller, error) {
	return moved.New(config)
}
