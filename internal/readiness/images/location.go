package images

import (
	"slices"
	"strings"

	"github.com/google/go-containerregistry/pkg/name"
	corev1 "k8s.io/api/core/v1"
)

// PullsAlways reports whether the kubelet contacts the registry at each start, even if the node has the image.
func (f Field) PullsAlways() bool {
	for _, key := range []string{"imagePullPolicy", "pullPolicy"} { // The second is that of an image volume.
		if policy, _ := f.parent[key].(string); policy != "" {
			return policy == string(corev1.PullAlways)
		}
	}
	tagged, _, hasDigest := strings.Cut(f.Image, "@")
	tag, err := name.NewTag(tagged)
	return strings.HasSuffix(tagged, ":latest") || err == nil && !hasDigest && tag.TagStr() == name.DefaultTag
}

// OutageOf returns an outage that a center survives, but a registry in the centers hosts does not. It is empty if there
// is none. regionOf has the fleet's centers. Any other host is outside the fleet, and survives its outages.
func OutageOf(hosts []string, center string, regionOf map[string]string) string {
	if len(hosts) == 0 || slices.Contains(hosts, center) {
		return ""
	}
	region := regionOf[hosts[0]]
	switch {
	case region == "":
		return ""
	case len(hosts) == 1:
		return "center " + hosts[0]
	case region != regionOf[center] && !slices.ContainsFunc(hosts, func(host string) bool { return regionOf[host] != region }):
		return "region " + region
	}
	return ""
}
