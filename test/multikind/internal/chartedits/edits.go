// Package chartedits makes seeded random edits of a whole chart, and releases and rolls back each of them under load.
package chartedits

import (
	"math/rand/v2"
	"strings"
)

// Values are the chart's values. A number is part of an object's name, and zero omits an optional object.
type Values struct {
	// Deployment names the server. Its selector has Track and Component, and the Service's has only Component.
	Deployment, Track, Component int
	Config, Secret, Account      int
	Image                        string
	// Port is the port on which the server listens. With WrongPort, the container declares another one.
	Port, ServicePort      int
	PortName               string
	TargetsName, WrongPort bool
	Metrics                bool
	// MinReplicas is that of the autoscaler. Without one, the server has two replicas.
	MinReplicas                      int
	Volume, Budget, Headless, Worker int
	// Cache is the image tag of a StatefulSet with one replica.
	Cache string
}

// Initial returns the values with which an application starts.
func Initial() Values {
	return Values{Image: "v1", Port: 8080, ServicePort: 80, PortName: "http", TargetsName: true, Cache: "v1"}
}

// Edit changes the values. unique is a number that no earlier edit has used.
type Edit struct {
	Name  string
	Apply func(v *Values, unique int)
}

func toggle[T comparable](value *T, a, b T) {
	if *value == a {
		a = b
	}
	*value = a
}

// addOrRemove adds an optional object, or removes it.
func addOrRemove(value *int, unique int) { toggle(value, 0, unique) }

// Edits returns all single edits.
func Edits() []Edit {
	return []Edit{
		{"image", func(v *Values, _ int) { toggle(&v.Image, "v1", "v2") }},
		{"rename", func(v *Values, n int) { v.Deployment = n }},
		{"rename-with-selector", func(v *Values, n int) { v.Deployment, v.Track = n, n }},
		{"rename-with-service-selector", func(v *Values, n int) { v.Deployment, v.Component = n, n }},
		{"hashed-config", func(v *Values, n int) { v.Config = n }},
		{"hashed-secret", func(v *Values, n int) { v.Secret = n }},
		{"service-account", func(v *Values, n int) { v.Account = n }},
		{"autoscaler", func(v *Values, _ int) { toggle(&v.MinReplicas, 0, 2) }},
		{"autoscaler-bounds", func(v *Values, _ int) { toggle(&v.MinReplicas, 3, 2) }},
		{"volume", func(v *Values, n int) { addOrRemove(&v.Volume, n) }},
		{"volume-source", func(v *Values, n int) { v.Volume = n }},
		{"budget", func(v *Values, n int) { addOrRemove(&v.Budget, n) }},
		{"headless-service", func(v *Values, n int) { addOrRemove(&v.Headless, n) }},
		{"rename-headless-service", func(v *Values, n int) { v.Headless = n }},
		{"worker", func(v *Values, n int) { addOrRemove(&v.Worker, n) }},
		{"cache", func(v *Values, _ int) { toggle(&v.Cache, "", "v1") }},
		{"cache-image", func(v *Values, _ int) { toggle(&v.Cache, "v2", "v1") }},
		{"container-port", func(v *Values, _ int) { toggle(&v.Port, 8080, 9090) }},
		{"metrics-port", func(v *Values, _ int) { v.Metrics = !v.Metrics }},
		{"target-port", func(v *Values, _ int) { v.TargetsName = !v.TargetsName }},
		{"port-name", func(v *Values, _ int) { toggle(&v.PortName, "http", "web") }},
		{"service-port", func(v *Values, _ int) { toggle(&v.ServicePort, 80, 81) }},
	}
}

// Combine returns the edit that makes the named single edits together.
func Combine(names ...string) Edit {
	return Edit{strings.Join(names, "+"), func(v *Values, unique int) {
		for _, edit := range Edits() {
			for _, name := range names {
				if name == edit.Name {
					edit.Apply(v, unique)
				}
			}
		}
	}}
}

// Random returns count combinations of one to three different edits.
func Random(seed uint64, count int) (edits []Edit) {
	random, all := rand.New(rand.NewPCG(seed, 0)), Edits()
	for range count {
		var names []string
		for _, i := range random.Perm(len(all))[:1+random.IntN(3)] {
			names = append(names, all[i].Name)
		}
		edits = append(edits, Combine(names...))
	}
	return edits
}
