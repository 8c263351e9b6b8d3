// Package search has the routes and answers of the view's search, difference and digests.
// docs/search.md describes the parameters.
package search

import "time"

// Routes below /fleet. Everybody who is signed in may ask; an answer holds only what the
// person could list.
const (
	Path           = "/search"
	DifferencePath = "/difference"
	DigestsPath    = "/digests"
)

// IsRoute reports whether a path below /fleet is one of this package.
func IsRoute(path string) bool { return path == Path || path == DifferencePath || path == DigestsPath }

// AsOfHeader has the moment of a get or list that was asked for with asOf.
const AsOfHeader = "Tripod-Fleet-As-Of"

// Limits of a page.
const (
	DefaultLimit = 100
	MostLimit    = 1000
	MostOffset   = 10_000
)

// Result answers Path.
type Result struct {
	// At is the moment that is shown.
	At time.Time `json:"at"`
	// HistoryFrom is the earliest moment that the hub member can be asked for.
	HistoryFrom time.Time `json:"historyFrom"`
	// Total counts all objects that were found; Items are one page of them.
	Total    int       `json:"total"`
	Items    []Hit     `json:"items"`
	Groups   []Group   `json:"groups,omitempty"`
	Clusters []Cluster `json:"clusters"`
}

// Hit is one object that was found.
type Hit struct {
	Cluster string `json:"cluster"`
	// Region and Center are shown to a person who may get the Cluster.
	Region     string            `json:"region,omitempty"`
	Center     string            `json:"center,omitempty"`
	APIVersion string            `json:"apiVersion"`
	Kind       string            `json:"kind"`
	Resource   string            `json:"resource"`
	Namespace  string            `json:"namespace,omitempty"`
	Name       string            `json:"name"`
	Created    time.Time         `json:"created,omitzero"`
	Labels     map[string]string `json:"labels,omitempty"`
	Images     []string          `json:"images,omitempty"`
	Node       string            `json:"node,omitempty"`
	// Owners are written Kind/NAME.
	Owners     []string          `json:"owners,omitempty"`
	Conditions map[string]string `json:"conditions,omitempty"`
	// Status is a phase, the reason why a container waits, or ready/wanted replicas.
	Status string `json:"status,omitempty"`
	// Now, in a search of the past, lists the objects of this kind, namespace and name today.
	Now []Namesake `json:"now,omitempty"`
}

// Namesake is an object of the present.
type Namesake struct {
	Cluster string `json:"cluster"`
	Status  string `json:"status,omitempty"`
	// AgeSeconds is 0 while the cluster is heard.
	AgeSeconds float64 `json:"ageSeconds"`
}

// Group counts all objects that were found by one property.
type Group struct {
	By string `json:"by"`
	// Values are the most frequent ones, in falling order; Others sums the counts of the rest.
	Values []Count `json:"values"`
	Others int     `json:"others"`
}

// Count is how many objects have a value; the empty value counts those without any.
type Count struct {
	Value string `json:"value"`
	Count int    `json:"count"`
}

// Cluster says how far a cluster's part of an answer can be trusted.
type Cluster struct {
	Name   string `json:"name"`
	Region string `json:"region,omitempty"`
	Center string `json:"center,omitempty"`
	// Whole is false if objects of the cluster may be missing.
	Whole bool `json:"whole"`
	// AgeSeconds is how long before the answer's moment the part was surely true.
	AgeSeconds float64 `json:"ageSeconds"`
	// Reason is empty for a part that is whole and fresh.
	Reason string `json:"reason,omitempty"`
}

// Difference answers DifferencePath.
type Difference struct {
	From        time.Time `json:"from"`
	To          time.Time `json:"to"`
	HistoryFrom time.Time `json:"historyFrom"`
	Added       int       `json:"added"`
	Removed     int       `json:"removed"`
	Changed     int       `json:"changed"`
	Items       []Change  `json:"items"`
	// Clusters have the worse of their states at the two moments.
	Clusters []Cluster `json:"clusters"`
}

// Kinds of a Change.
const (
	Added   = "Added"
	Removed = "Removed"
	Changed = "Changed"
)

// Change is one object that differs between two moments.
type Change struct {
	Change string `json:"change"`
	Before *Hit   `json:"before,omitempty"`
	After  *Hit   `json:"after,omitempty"`
	// Fields are the first paths at which a changed object differs.
	Fields []string `json:"fields,omitempty"`
}

// Digests answers DigestsPath.
type Digests struct {
	Items []Digest `json:"items"`
}

// States of a Digest.
const (
	// Equal: the agent's digest was the same after the last change.
	Equal = "Equal"
	// Differs: it was another, and the hub member has asked for the cluster's objects again.
	Differs = "Differs"
	// Unproven: the agent is not heard, is still sending, or is too old to send digests.
	Unproven = "Unproven"
)

// Digest is of one kind in one cluster; see syncer.Digest.
type Digest struct {
	Cluster    string  `json:"cluster"`
	APIVersion string  `json:"apiVersion"`
	Resource   string  `json:"resource"`
	Objects    int     `json:"objects"`
	Digest     string  `json:"digest"`
	State      string  `json:"state"`
	AgeSeconds float64 `json:"ageSeconds"`
}
