package access

import (
	"context"
	"flag"
	"fmt"
	"net/http"
	"os"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"tripod.dev/tripod/internal/readiness/images"
	"tripod.dev/tripod/test/bench/report"
)

var withImages = flag.Bool("images", false, "run the test that needs cosign and docker-registry")

// imageFleet has a registry, and a mirror of it that south-1 uses.
type imageFleet struct {
	*fleet
	origin, mirror *registry
	key            string
}

// TestImages needs a fleet with real agents, which this package has.
func TestImages(t *testing.T) {
	if !*withImages {
		t.Skip("`make test-images` runs it")
	}
	f := &imageFleet{origin: startRegistry(t, "127.0.0.1:5001"), mirror: startRegistry(t, "127.0.0.1:5002"), fleet: startFleet(t)}
	f.key = f.origin.generateKey(t)
	for _, m := range f.members {
		node := &corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: "node"}}
		node.Status.NodeInfo = corev1.NodeSystemInfo{OperatingSystem: "linux", Architecture: "amd64"}
		must(t, m.client.Create(t.Context(), node))
	}
	t.Run("an invalid key and a user's check are refused", f.refusesBadInput)
	t.Run("a release waits for its images", f.releaseWaits)
	t.Run("an order with an unsigned Job is refused", f.orderIsRefused)
	t.Run("a stale mirror does not choose the digest", f.ambiguousTagWaits)
	t.Run("admitted versions outlast policy changes and unapproved edits", f.admittedVersionsStay)
	t.Run("a deleted image is named", f.deletedImageIsNamed)
	t.Run("only approved digests are deployed", f.onlyApprovedDigests) // It stops the registries.
}

func (f *imageFleet) push(t *testing.T, tag, layer string) (image, digest string) {
	f.mirror.push(t, tag, layer)
	return f.origin.host + "/app:" + tag, f.origin.push(t, tag, layer)
}

func (f *imageFleet) policy(namespace, more string) string {
	return manifest("ImagePolicy "+namespace, fmt.Sprintf(`spec: {namespaces: [%s],
  registries: [{host: %q, protocol: HTTP, centers: [north-1], mirrors: [{clusters: {names: [south-1]}, host: %q, centers: [south-1]}]}], %s}`,
		namespace, f.origin.host, f.mirror.host, more))
}

func podWithImage(image string) string {
	return fmt.Sprintf("template: {metadata: {labels: {a: b}}, spec: {tolerations: [{operator: Exists}], imagePullSecrets: [{name: pull}], containers: [{name: a, image: %q}]}}", image)
}

// place creates a namespace with a policy, and the Deployment and Placement web.
func (f *imageFleet) place(t *testing.T, namespace, image, policy, placement string) {
	eventually(t, "the hub's level allows the policy", func(ctx context.Context) error { return f.root.create(ctx, f.policy(namespace, policy)) })
	f.root.creates(t, manifest("Namespace "+namespace, ""),
		manifest("Secret "+namespace+"/pull", fmt.Sprintf("type: kubernetes.io/dockerconfigjson, stringData: {.dockerconfigjson: %q}", f.origin.dockerConfig())),
		manifest("Deployment "+namespace+"/web", "spec: {selector: {matchLabels: {a: b}}, "+podWithImage(image)+"}"),
		manifest("Placement "+namespace+"/web",
			"spec: {resources: [{apiVersion: apps/v1, kind: Deployment, name: web}, {apiVersion: v1, kind: Secret, name: pull}], "+placement+"}"))
}

func (f *imageFleet) refusesBadInput(t *testing.T) {
	isRefused(t, "PUBLIC KEY", func(ctx context.Context) error {
		return f.root.create(ctx, f.policy("none", "verification: {publicKeys: [text]}"))
	})
	gateway := f.root.through("/clusters/north-1")
	gateway.awaits(t, "Namespace default", there)
	if body, err := gateway.rest.Post().AbsPath(images.CheckPath).Body([]byte("{}")).DoRaw(t.Context()); err == nil {
		t.Errorf("the agent answered a user of the gateway: %s", body)
	}
}

func (f *imageFleet) deletedImageIsNamed(t *testing.T) {
	image, digest := f.push(t, "deleted", "deleted")
	f.place(t, "deleted", image, "", "")
	f.root.creates(t, manifest("Application deleted/web", "spec: {placements: [web]}"))
	f.root.awaits(t, "Placement deleted/web", `{"clusters":["north-1","south-1"],"state":"Available"}`)

	// A new Placement is checked several times in a row. Moving the tag and restoring it outlasts those checks.
	f.mirror.push(t, "deleted", "moved")
	f.root.awaits(t, "Placement deleted/web", `"state":"Differs"`)
	f.mirror.push(t, "deleted", "deleted")
	f.root.awaits(t, "Placement deleted/web", `{"clusters":["north-1","south-1"],"state":"Available"}`)

	// A periodic check has just ended, so this is the worst case.
	deleted := time.Now()
	f.mirror.send(t, http.MethodDelete, "manifests/"+digest, "", "")
	status := f.root.awaits(t, "Application deleted/web", "image "+image+" of placement web cannot be pulled")
	must(t, report.Row{Bench: "isolation/named/deleted-image", Ours: time.Since(deleted).Seconds(), Unit: "s", Better: report.Lower, Goal: new(60.0)}.Print(os.Stdout))
	contains(t, status, `"result":"Failed","target":"south-1"`, `{"check":"ImagePolicy","result":"Passed","target":"north-1"}`)

	f.origin.send(t, http.MethodDelete, "blobs/"+contentDigest("deleted"), "", "")
	must(t, f.root.patch(t.Context(), "ImagePolicy deleted", "spec: {intervalSeconds: 1}"))
	f.root.awaits(t, "Placement deleted/web", "does not have layer "+contentDigest("deleted"))
	t.Run("tripodctl", func(t *testing.T) {
		contains(t, f.root.tripodctl(t, 2, "images deleted/web"), image, "Missing: north-1")
	})
}

func (f *imageFleet) releaseWaits(t *testing.T) {
	first, firstDigest := f.push(t, "first", "first")
	f.origin.sign(t, firstDigest, tagFormat)
	f.origin.attest(t, firstDigest, tagFormat)
	f.place(t, "staged", first, fmt.Sprintf("intervalSeconds: 1, verification: {publicKeys: [%q], scan: {maxAgeHours: 1}}", f.key),
		"clusters: {names: [north-1]}, release: {debounceSeconds: 1}")
	f.north.awaits(t, "Deployment staged/web", first+"@"+firstDigest)
	f.root.awaits(t, "Placement staged/web", "revision 1 is released")

	second, digest := f.push(t, "second", "second")
	must(t, f.root.patch(t.Context(), "Deployment staged/web", "spec: {"+podWithImage(second)+"}"))
	const waits = "is not approved: ImagePolicy staged rejects the image, because it has no "
	contains(t, f.root.awaits(t, "Placement staged/web", waits+"signature"), "AwaitingImages")
	must(t, f.root.patch(t.Context(), "Deployment staged/web", "spec: {replicas: 7}"))
	contains(t, f.north.awaits(t, "Deployment staged/web", `"replicas":7`), firstDigest)
	f.origin.sign(t, digest, bundleFormat)
	f.root.awaits(t, "Placement staged/web", waits+"scan attestation")
	f.origin.attest(t, digest, bundleFormat)
	f.north.awaits(t, "Deployment staged/web", second+"@"+digest)
}

func (f *imageFleet) orderIsRefused(t *testing.T) {
	image, digest := f.push(t, "ordered", "ordered")
	migration, _ := f.push(t, "migration", "migration")
	f.origin.sign(t, digest, bundleFormat)
	f.place(t, "ordered", image, fmt.Sprintf("verification: {publicKeys: [%q]}", f.key), "release: {trigger: Manual, debounceSeconds: 1, pods: {}}")
	f.root.awaits(t, "Placement ordered/web", "revision 1 is released")
	f.north.awaits(t, "Secret ordered/pull", there)
	f.north.creates(t, manifest("ServiceAccount ordered/default", "imagePullSecrets: [{name: pull}]")) // A Job has no pull secrets of its own.
	must(t, f.root.patch(t.Context(), "Deployment ordered/web", "spec: {template: {metadata: {labels: {c: d}}}}"))
	f.root.awaits(t, "Placement ordered/web", "AwaitingRelease")
	order := manifest("ReleaseOrder ordered/web",
		fmt.Sprintf("spec: {reason: test, stages: [{name: all}], applications: [{name: web, revision: 2, migrations: [{name: schema, job: {image: %q}}]}]}", migration))
	eventually(t, "the order is accepted", func(ctx context.Context) error { return f.root.create(ctx, order) })
	f.root.awaits(t, "ReleaseOrder ordered/web", "image "+migration+" is not approved: ImagePolicy")
}

func (f *imageFleet) ambiguousTagWaits(t *testing.T) {
	image, digest := f.push(t, "ambiguous", "new")
	f.origin.sign(t, digest, bundleFormat)
	f.mirror.push(t, "ambiguous", "old")
	f.place(t, "ambiguous", image, fmt.Sprintf("intervalSeconds: 1, verification: {publicKeys: [%q]}", f.key), "")
	f.root.awaits(t, "Placement ambiguous/web", "its tag has different digests")
	f.north.lacks(t, "Deployment ambiguous/web")
	f.mirror.push(t, "ambiguous", "new")
	f.south.awaits(t, "Deployment ambiguous/web", image+"@"+digest)
}

func (f *imageFleet) admittedVersionsStay(t *testing.T) {
	first, firstDigest := f.push(t, "audited", "audited")
	second, digest := f.push(t, "enforced", "enforced")
	f.origin.sign(t, firstDigest, bundleFormat)
	f.place(t, "admitted", first, fmt.Sprintf("intervalSeconds: 1, verification: {mode: Audit, publicKeys: [%q]}", f.key), "clusters: {names: [north-1]}")
	f.root.awaits(t, "Placement admitted/web", `"trust":"Verified"`)
	scalesWith := func(replicas int, image string) {
		t.Helper()
		must(t, f.root.patch(t.Context(), "Deployment admitted/web", fmt.Sprintf("spec: {replicas: %d}", replicas)))
		contains(t, f.north.awaits(t, "Deployment admitted/web", fmt.Sprintf(`"replicas":%d`, replicas)), fmt.Sprintf(`"image":%q`, image))
	}
	must(t, f.root.patch(t.Context(), "ImagePolicy admitted", "spec: {verification: {mode: Enforce}}"))
	scalesWith(2, first)

	must(t, f.root.patch(t.Context(), "Deployment admitted/web", "spec: {"+podWithImage(second)+"}"))
	f.root.awaits(t, "Placement admitted/web", "Deployment web is withheld, because image "+second+" is not approved: ImagePolicy")
	scalesWith(3, first)
	must(t, f.root.patch(t.Context(), "Placement admitted/web", "spec: {clusters: {names: [north-1, south-1]}}"))
	f.south.awaits(t, "Deployment admitted/web", fmt.Sprintf(`"image":%q`, first))

	f.origin.sign(t, digest, bundleFormat)
	f.north.awaits(t, "Deployment admitted/web", second+"@"+digest)
	f.root.awaits(t, "Placement admitted/web", `"images":[{"approvedDigest":"`+digest) // The first image is no longer listed.
	must(t, f.root.patch(t.Context(), "ImagePolicy admitted", "spec: {verification: {mode: Audit}}"))
	scalesWith(4, second+"@"+digest)
}

func (f *imageFleet) onlyApprovedDigests(t *testing.T) {
	image, digest := f.push(t, "signed", "signed")
	unsigned, _ := f.push(t, "unsigned", "unsigned")
	f.origin.sign(t, digest, bundleFormat)
	override := overriding("Deployment", "/spec/template/spec/containers/0/image", fmt.Sprintf("%q", unsigned))
	f.place(t, "pinned", image, fmt.Sprintf("intervalSeconds: 1, pull: Ahead, verification: {publicKeys: [%q]}", f.key),
		strings.Replace(override, "clusters: {}", "clusters: {names: [south-1]}", 1))
	f.north.awaits(t, "Deployment pinned/web", image+"@"+digest)
	f.north.awaits(t, "Pod pinned/", image+"@"+digest)
	f.root.awaits(t, "Placement pinned/web", "Deployment web is withheld, because image "+unsigned+" is not approved: ImagePolicy")
	f.south.awaits(t, "Secret pinned/pull", there)
	f.south.lacks(t, "Deployment pinned/web")

	// The new requirement forces a verification after the tag has moved, and that verification fails.
	f.push(t, "signed", "moved")
	must(t, f.root.patch(t.Context(), "ImagePolicy pinned", "spec: {verification: {scan: {}}}"))
	f.root.awaits(t, "Placement pinned/web", "it has no scan attestation")

	// Another cluster receives the approved digest while nothing can be verified.
	f.origin.stop()
	f.mirror.stop()
	f.root.awaits(t, "Placement pinned/web", `"state":"Unknown"`)
	must(t, f.root.patch(t.Context(), "Placement pinned/web", "spec: {overrides: null}"))
	f.south.awaits(t, "Deployment pinned/web", image+"@"+digest)
}
