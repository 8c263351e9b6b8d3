package imagecontroller

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"

	"golang.org/x/sync/errgroup"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/sets"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/readiness/images"
	"tripod.dev/tripod/internal/readiness/images/cosign"
	"tripod.dev/tripod/placement"
)

const (
	parallelImages = 16
	// evidenceSources limits the clusters that send an image's signatures, because scan reports are large.
	evidenceSources = 3
)

// observer checks one Placement's images.
type observer struct {
	Config
	p         *v1alpha1.Placement
	namespace *corev1.Namespace
	gate      images.Gate
	// regionOf has the region of each center.
	regionOf map[string]string
}

func (o observer) observeAll(ctx context.Context, all []*image) map[string]observation {
	var mu sync.Mutex
	var group errgroup.Group
	group.SetLimit(parallelImages)
	observed := map[string]observation{}
	for _, img := range all {
		group.Go(func() error {
			result := o.observe(ctx, img)
			mu.Lock()
			defer mu.Unlock()
			observed[img.reference] = result
			return nil
		})
	}
	_ = group.Wait() // Failures are part of the observations.
	return observed
}

func (o observer) observe(ctx context.Context, img *image) (result observation) {
	committed, required := images.Find(o.gate.Status, img.reference), o.gate.Policies.RequirementsFor(img.reference)
	if img.need == earlier && stillVerified(committed, required, committed.Digest, o.Now()) {
		return observation{}
	}
	deployed, blocked := o.gate.Resolve(img.reference)
	request := images.Request{Image: cmp.Or(deployed, img.reference), PullAhead: o.gate.Policies.PullAhead() && blocked == nil && img.need != earlier}
	responses := o.askAll(ctx, img.uses, request)
	_, result.digest, _ = strings.Cut(request.Image, "@")
	for _, r := range responses {
		result.digest = cmp.Or(result.digest, r.Digest)
	}
	var results []clusterResult
	for i, u := range img.uses {
		results = append(results, o.afterOutage(request.Image, u, responses[i]))
	}
	result.targets = groupTargets(img.uses, results, result.digest)
	// An approval pins one digest in all clusters, so a stale mirror must not choose it.
	ambiguous := slices.ContainsFunc(responses, func(r images.Response) bool { return r.Digest != "" && r.Digest != result.digest })
	if ambiguous && !strings.Contains(request.Image, "@") {
		const message = "its tag has different digests in the clusters' registries. Replicate the image again, or name its digest"
		result.verdict = &verdict{trust: v1alpha1.ImageUnverified, message: message}
		return result
	}
	if len(required) == 0 || stillVerified(committed, required, cmp.Or(result.digest, committed.Digest), o.Now()) {
		return result
	}
	if evidence, err := o.readEvidence(ctx, img, responses, result.digest); err != nil {
		result.verdict = &verdict{trust: v1alpha1.ImageUnverified, message: err.Error()}
	} else {
		result.verdict = verify(required, result.digest, evidence, o.Now())
	}
	return result
}

// readEvidence combines the signatures and attestations from some of the clusters that have found the digest.
func (o observer) readEvidence(ctx context.Context, img *image, responses []images.Response, digest string) (all cosign.Evidence, _ error) {
	var sources []use
	centers := sets.New[string]()
	for i, u := range img.uses {
		if digest != "" && responses[i].Digest == digest && len(sources) < evidenceSources && !centers.Has(u.cluster.Center) {
			sources = append(sources, u)
			centers.Insert(u.cluster.Center)
		}
	}
	if len(sources) == 0 {
		return all, fmt.Errorf("no cluster can read the image. In cluster %s, %s", img.uses[0].cluster.Name, responses[0].Message)
	}
	responses = o.askAll(ctx, sources, images.Request{Image: images.WithDigest(img.reference, digest), Evidence: true})
	if !slices.ContainsFunc(responses, func(r images.Response) bool { return r.Evidence != nil }) {
		return all, fmt.Errorf("no cluster can read the image's signatures. In cluster %s, %s", sources[0].cluster.Name, responses[0].Message)
	}
	for _, r := range responses {
		if r.Evidence != nil {
			all.Signatures, all.Envelopes = append(all.Signatures, r.Evidence.Signatures...), append(all.Envelopes, r.Evidence.Envelopes...)
		}
	}
	return all, nil
}

func (o observer) askAll(ctx context.Context, uses []use, request images.Request) []images.Response {
	var asking sync.WaitGroup
	responses := make([]images.Response, len(uses))
	for i, u := range uses {
		asking.Go(func() { responses[i] = o.ask(ctx, u, request) })
	}
	asking.Wait()
	return responses
}

func (o observer) ask(ctx context.Context, u use, request images.Request) images.Response {
	registry, err := o.gate.Policies.Registry(request.Image)
	if err != nil {
		return images.Response{State: v1alpha1.ImageNotChecked, Message: err.Error()}
	}
	if u.cluster.Lease != placement.LeaseHeld {
		return images.Response{State: v1alpha1.ImageUnknown, Message: "the agent is disconnected. See `tripodctl clusters`"}
	}
	mirror := mirrorFor(registry, u.cluster)
	request.Namespace, request.NamespaceUID, request.Workload, request.Registry = o.namespace.Name, o.namespace.UID, u.workload, registry
	if request.Registry.Mirrors = nil; mirror != nil {
		request.Registry.Host, request.RepositoryPrefix = mirror.Host, mirror.Path
	}
	if _, scheduled := v1alpha1.ShareOf(o.p.Status.Decisions, u.cluster.Name); !scheduled && len(u.workload.PlacedSecrets) > 0 {
		return o.askSpare(ctx, u.cluster.Name, request)
	}
	return o.send(ctx, u.cluster.Name, request)
}

// askSpare asks a cluster to which the Placement has not deployed its pull secrets. The cluster receives them only if it
// cannot read the image without them, and if a failover could move the Placement there.
func (o observer) askSpare(ctx context.Context, cluster string, request images.Request) images.Response {
	withoutSecrets := request
	withoutSecrets.Workload.PlacedSecrets = nil
	if response := o.send(ctx, cluster, withoutSecrets); response.State != v1alpha1.ImageMissing || response.Digest != "" {
		return response
	}
	if o.p.Spec.WhenLost != v1alpha1.WhenLostMove {
		return images.Response{State: v1alpha1.ImageNotChecked, Message: "the image cannot be read without the Placement's pull secrets, " +
			"which a spare cluster receives only if spec.whenLost is Move. Set that value, or remove the cluster from spec.clusters"}
	}
	return o.send(ctx, cluster, request)
}

func (o observer) send(ctx context.Context, cluster string, request images.Request) images.Response {
	response, err := post(ctx, o.ClusterConfig(cluster), request)
	if err != nil {
		return images.Response{State: v1alpha1.ImageUnknown, Message: err.Error()}
	}
	return response
}

// mirrorFor returns nil if the cluster pulls from the registry itself.
func mirrorFor(registry v1alpha1.ImageRegistry, cluster placement.Cluster) *v1alpha1.ImageMirror {
	for _, mirror := range registry.Mirrors {
		if selected, err := placement.Selects(mirror.Clusters, cluster); err == nil && selected {
			return &mirror
		}
	}
	return nil
}
