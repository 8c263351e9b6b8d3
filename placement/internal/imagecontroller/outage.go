package imagecontroller

import (
	"cmp"
	"fmt"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/readiness/images"
)

// clusterResult is a cluster's response, and what follows from the location of its registry.
type clusterResult struct {
	images.Response
	// unlocated means that the pods need a registry of which the policy does not say where it runs.
	unlocated bool
}

// afterOutage decides whether pods that can start now could also start while another center is lost.
func (o observer) afterOutage(image string, u use, response images.Response) clusterResult {
	r := clusterResult{Response: response}
	switch {
	case r.State == v1alpha1.ImagePulled && !u.pullsAlways:
		return r
	case r.State != v1alpha1.ImagePulled && r.State != v1alpha1.ImagePulling && r.State != v1alpha1.ImageAvailable:
		return r
	}
	registry, _ := o.gate.Policies.Registry(image) // The cluster was asked, so a policy lists it.
	needed := []v1alpha1.ImageMirror{{Host: registry.Host, Centers: registry.Centers}}
	if mirror := mirrorFor(registry, u.cluster); mirror != nil && mirror.Kind == v1alpha1.MirrorProxyCache {
		needed = append(needed, *mirror) // A cache may be cold, and evicts what it has.
	} else if mirror != nil {
		needed[0] = *mirror
	}
	for _, source := range needed {
		r.unlocated = r.unlocated || len(source.Centers) == 0
		outage := images.OutageOf(source.Centers, u.cluster.Center, o.regionOf)
		if outage == "" {
			continue
		}
		remedy := cmp.Or(r.Message, "Replicate the image to a mirror in this center, or set pull: Ahead in the ImagePolicy")
		if u.pullsAlways {
			remedy = "The kubelet contacts it at each start, because of imagePullPolicy: Always or the tag latest. Use IfNotPresent, or a mirror in this center"
		}
		r.State, r.Message = v1alpha1.ImageAtRisk, fmt.Sprintf("registry %s would be lost with %s. %s", source.Host, outage, remedy)
		return r
	}
	return r
}
