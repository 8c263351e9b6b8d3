package apiserver

import (
	"sync"

	genericfeatures "k8s.io/apiserver/pkg/features"
	genericapiserver "k8s.io/apiserver/pkg/server"
	utilfeature "k8s.io/apiserver/pkg/util/feature"
	"k8s.io/component-base/featuregate"
	"k8s.io/klog/v2"
	_ "k8s.io/kubernetes/pkg/features" // registers the feature gates
)

// gates are turned from upstream's default. They are process-wide.
var gates = map[string]bool{
	// Members are of one version and each serves everything by itself.
	string(genericfeatures.UnknownVersionInteroperabilityProxy): false,
	// Identity leases would be a write per member every ten seconds for a
	// feature that is off.
	string(genericfeatures.APIServerIdentity): false,
	string(genericfeatures.StorageVersionAPI): false,
	// The hub's leader is Raft's.
	string(genericfeatures.CoordinatedLeaderElection): false,
}

// withoutTracing answers false for a gate that upstream has locked. Upstream's spans are a
// twentieth of a request's cost even where nobody collects them; hub/tracing makes its own.
type withoutTracing struct{ featuregate.FeatureGate }

// Enabled implements featuregate.FeatureGate.
func (g withoutTracing) Enabled(feature featuregate.Feature) bool {
	return feature != genericfeatures.APIServerTracing && g.FeatureGate.Enabled(feature)
}

// untraced is c for a chain of handlers that makes no spans.
func untraced(c *genericapiserver.Config) *genericapiserver.Config {
	own := *c
	own.FeatureGate = withoutTracing{c.FeatureGate}
	return &own
}

var setProcessWide = sync.OnceValue(func() error {
	klog.OsExit = running.exit
	known := utilfeature.DefaultMutableFeatureGate.GetAll()
	turned := map[string]bool{}
	for name, on := range gates {
		for feature := range known {
			if string(feature) == name {
				turned[name] = on
			}
		}
	}
	return utilfeature.DefaultMutableFeatureGate.SetFromMap(turned)
})
