package arrive

import (
	"testing"

	"tripod.dev/tripod/test/multikind/flux"
)

const kustomization = `
apiVersion: kustomize.toolkit.fluxcd.io/v1
kind: Kustomization
metadata: {name: shop}
spec:
  interval: 1h
  timeout: 10m
  wait: true
  prune: true
  sourceRef: {kind: GitRepository, name: shop}
  kubeConfig: {secretRef: {name: hub}}
  targetNamespace: `

// flux has Flux's kustomize-controller deploy from the cluster south to the hub.
func (f *fleet) flux(t *testing.T) {
	if !*gitops {
		t.Skip("run `make test-charts`")
	}
	f.installFluxKinds(t)
	together(t, map[string]func(*testing.T){"unstaged": f.fluxWaits, "staged": f.stagedFlux})
}

func (f *fleet) fluxWaits(t *testing.T) {
	namespace := f.newNamespace(t)
	home := "flux-" + namespace
	f.runFlux(t, home)
	f.south.applies(t, home, kustomization+namespace)
	status := "kubectl get kustomization shop -o jsonpath={.status} -n " + home
	placement := placementOf("Duplicate", "apps/v1 Deployment")
	for _, image := range []string{"first", "second"} {
		f.south.publish(t, home, image, placement+workload("Deployment", image, "replicas: 2"))
		f.halfway(t, namespace, image)
		f.south.shows(t, status, "Running health checks for revision "+image)
		f.south.pulls(namespace, image)
		f.south.shows(t, status, "Applied revision: "+image, "Health check passed")
	}
	// This version starts in north only. Its deadline outlasts one round of Flux's checks.
	f.north.pulls(namespace, "third")
	f.south.publish(t, home, "third", placement+workload("Deployment", "third", "replicas: 2", "progressDeadlineSeconds: 10"))
	f.south.shows(t, status, "HealthCheckFailed", "web status: 'Failed'", `"lastAppliedRevision":"second"`)
}

func (f *fleet) installFluxKinds(t *testing.T) {
	definitions := flux.Definitions(t)
	f.south.applies(t, "", definitions)
	f.south.does(t, "kubectl wait --for=condition=Established -f "+file(t, definitions))
}

func (f *fleet) runFlux(t *testing.T, home string) {
	f.south.hasNamespace(t, home)
	f.south.does(t, "kubectl create secret generic hub --from-file=value="+f.hub.kubeconfig+" -n "+home)
	flux.Run(t, f.south.kubeconfig, home)
}

func (s *server) publish(t *testing.T, namespace, revision, manifests string) {
	s.applies(t, namespace, flux.Repository(t, "shop", revision, manifests))
}
