package detection

import "tripod.dev/tripod/hub/api/v1alpha1"

// InSite is true if cluster c is in site p. The most specific name of a site counts, and an empty site
// contains nothing.
func InSite(c Cluster, p v1alpha1.Place) bool {
	switch {
	case p.Cluster != "":
		return c.Name == p.Cluster
	case p.Center != "":
		return c.Center == p.Center
	case p.Region != "":
		return c.Region == p.Region
	}
	return false
}

func NoSite(p v1alpha1.Place) bool { return p == v1alpha1.Place{} }

// SiteName describes a site for messages.
func SiteName(p v1alpha1.Place) string {
	switch {
	case p.Cluster != "":
		return "cluster " + p.Cluster
	case p.Center != "":
		return "data center " + p.Center
	case p.Region != "":
		return "region " + p.Region
	}
	return "anywhere"
}

// MayTarget reports whether a cluster may be the target of a run between two sites. A run that leaves a site
// never goes to another cluster in it.
func MayTarget(c Cluster, from, to v1alpha1.Place) bool {
	return (NoSite(to) || InSite(c, to)) && (from.Cluster != "" || !InSite(c, from))
}
