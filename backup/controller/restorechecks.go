package controller

import (
	"sync"

	"tripod.dev/tripod/backup/internal/restorecheck"
	"tripod.dev/tripod/internal/archive/restore"
	"tripod.dev/tripod/internal/controller/component"
)

// NewRestoreChecks creates the controller that restores continuous archives on a schedule, and signs the results.
func NewRestoreChecks(m component.Member) (component.Controller, error) {
	var clusters sync.Map
	controller := restorecheck.New(restorecheck.Config{Hub: m.Client, Feed: m.Feed, Signer: m.Signer, Log: m.Log,
		Connect: func(name string) (restore.Cluster, error) {
			if cluster, ok := clusters.Load(name); ok {
				return cluster.(restore.Cluster), nil
			}
			cluster, err := restore.Connect(name, m.Clusters.RESTConfig(name))
			if err == nil {
				clusters.Store(name, cluster)
			}
			return cluster, err
		}})
	return controller.Run, m.Metrics.Register(controller)
}
