package view

import (
	"fmt"
	"time"

	"k8s.io/apimachinery/pkg/runtime/schema"
)

// Freshness says how far one cluster's part of an answer can be trusted.
type Freshness struct {
	Cluster string
	// Whole is false when nothing, or not everything, of the resource was shown
	// by the cluster yet.
	Whole bool
	// Age is how long ago the part was surely true; 0 while the cluster is
	// connected and watching.
	Age time.Duration
	// Reason says in words why the part is not whole or not fresh; else empty.
	Reason string
}

// cluster is what the view knows of a cluster's session.
type cluster struct {
	// replica streams; empty while none does.
	replica string
	// lost is when the last stream ended.
	lost time.Time
	// version is of its API server, once it is known.
	version string
	// served is known from the first facts on.
	served map[schema.GroupVersionResource]bool
	parts  map[schema.GroupVersionResource]*part
	// askedAgain is when a digest that differed had the cluster read again.
	askedAgain time.Time
}

// part is the freshness of one resource of one cluster.
type part struct {
	// whole is true once a snapshot ended.
	whole bool
	// current is true from the end of a snapshot until the stream ends.
	current bool
	// begun is true from the begin of the stream's snapshot on.
	begun bool
	// asOf is when the part was surely true, if it is not now.
	asOf time.Time
	// unheard is true while the agent itself cannot hear its API server.
	unheard bool
	// gaps are the times in which the part was not fresh, oldest first. The slice is replaced,
	// never changed.
	gaps []gap
}

func newCluster() *cluster {
	return &cluster{parts: map[schema.GroupVersionResource]*part{}}
}

func (c *cluster) part(gvr schema.GroupVersionResource) *part {
	p, ok := c.parts[gvr]
	if !ok {
		p = &part{}
		c.parts[gvr] = p
	}
	return p
}

// note takes what a delta says about freshness.
func (p *part) note(end bool, age time.Duration, now time.Time) {
	if end && !p.current || p.unheard && age == 0 {
		p.closeGap(now)
	}
	if end {
		p.whole, p.current = true, true
	}
	if !p.current {
		return
	}
	p.unheard = age > 0
	p.asOf = now.Add(-age)
}

// disconnect makes every part as old as the moment, or older if it was.
func (c *cluster) disconnect(now time.Time) {
	c.replica, c.lost = "", now
	for _, p := range c.parts {
		if p.current && !p.unheard {
			p.asOf = now
		}
		p.current, p.unheard, p.begun = false, false, false
	}
}

func (c *cluster) freshness(name string, gvr schema.GroupVersionResource, now time.Time) Freshness {
	f := Freshness{Cluster: name}
	p := c.parts[gvr]
	if p != nil {
		f.Whole = p.whole
	}
	switch {
	case p != nil && p.current && !p.unheard:
		return f
	case p != nil && p.whole:
		f.Age = max(now.Sub(p.asOf), time.Millisecond)
		f.Reason = fmt.Sprintf("the data shown is %s old", short(f.Age))
		switch {
		case p.unheard:
			f.Reason = "the cluster's agent cannot reach its API server, so " + f.Reason
		case c.replica == "":
			f.Reason = "the cluster is disconnected, so " + f.Reason
		default:
			f.Reason = "the hub is resynchronizing the cluster's objects, so " + f.Reason
		}
	case c.replica == "":
		f.Reason = fmt.Sprintf("the cluster has been disconnected for %s, so its objects are not shown", short(now.Sub(c.lost)))
	case c.served != nil && !c.served[gvr]:
		f.Whole = true // the cluster has no such resource
	default:
		f.Reason = "the hub is reading the cluster for the first time, so some of its objects are not shown"
	}
	return f
}

func short(d time.Duration) string {
	if d < time.Second {
		return d.Round(time.Millisecond).String()
	}
	return d.Round(time.Second).String()
}

// Freshness of a resource, for every cluster that the view has heard of or that
// is expected, in order of name.
func (v *View) Freshness(gvr schema.GroupVersionResource) []Freshness {
	return v.standing([]schema.GroupVersionResource{gvr}, time.Time{}, nil)
}
