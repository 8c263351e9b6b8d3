package scenario

import (
	"context"
	"strings"
	"testing"

	"tripod.dev/tripod/test/multikind/fault"
)

func TestS109AReleaseGoesCenterByCenter(t *testing.T) {
	f := fleet(t)
	kubectl := func(cluster, line string) string {
		t.Helper()
		return must(t)(f.Kubectl(context.WithoutCancel(t.Context()), nil, strings.Fields("--context "+cluster+" -n store "+line)...))
	}
	policy := func(fields string) {
		kubectl("hub", `patch placement web --type merge -p {"spec":{"release":{`+fields+`}}}`)
	}
	await := func(path string) { kubectl("hub", "wait placement/web --timeout 3m --for jsonpath="+path) }
	t.Cleanup(func() { kubectl("hub", "delete namespace store --wait=false") })
	says(t, f.follows(t, "releases", "Release every change automatically", "trigger: Automatic", "trigger: Automatic, minHealthySeconds: 2"),
		"revision 2 is released")
	says(t, f.follows(t, "releases", "Release manually"), "value: welcome", "revision 3 is released")
	says(t, f.follows(t, "releases", "Roll back"), "revision 2 is released")

	policy(`"trigger":"Automatic","progressDeadlineSeconds":10`)
	kubectl("hub", "set image deployment/web pause=tripod.dev/missing:dev")
	_, err := f.Kubectl(t.Context(), nil, strings.Fields("--context hub -n store rollout status deployment/web --timeout 2m")...)
	saysError(t, err, "exceeded its progress deadline")
	for _, c := range f.Lab.Centers() {
		if reached := strings.Contains(kubectl(c.Name, "get replicasets -o wide"), "missing"); reached != (c.Name == "north-1") {
			t.Errorf("the bad image has reached %s: %t", c.Name, reached)
		}
	}

	policy(`"progressDeadlineSeconds":240,"minHealthySeconds":600`)
	kubectl("hub", "set image deployment/web pause=tripod.dev/pause:dev")
	await("{.status.release.phase}=Progressing")
	f.killLeader(t)
	f.inject(t, fault.Fault{Kind: fault.PowerOff, Center: remoteCenter})
	kubectl("hub", "wait cluster/"+remoteCenter+" --for condition=Leased=False --timeout 2m")
	policy(`"minHealthySeconds":2`)
	await("{.status.release.phase}=Paused")
	says(t, kubectl("hub", "get placement web -o jsonpath={.status.release.clusters[*].revision}"), "5 2 2")
	noError(t, f.Repair(t.Context()))
	await("{.status.release.stableRevision}=5")
	says(t, kubectl(remoteCenter, "get pods -o yaml"), "welcome")
}
