package images

import (
	"crypto/ed25519"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/yaml"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/readiness/images/cosign"
)

func policyOf(t *testing.T, spec string) *v1alpha1.ImagePolicy {
	t.Helper()
	p := &v1alpha1.ImagePolicy{}
	if err := yaml.UnmarshalStrict([]byte(spec), &p.Spec); err != nil {
		t.Fatal(err)
	}
	return p
}

func wantError(t *testing.T, what string, err error, want string) {
	t.Helper()
	if (err == nil) != (want == "") || !strings.Contains(fmt.Sprint(err), want) {
		t.Errorf("%s: got error %v, want %q", what, err, want)
	}
}

// Cosign wrote the fixture's signatures and attestations. Its scan is dated 2026-01-01 and has one HIGH finding.
func TestVerifyAcceptsOnlyWhatCosignSigned(t *testing.T) {
	var fixture struct {
		Digest, Key string
		Formats     map[string]cosign.Evidence
	}
	text, err := os.ReadFile("testdata/cosign-3.0.4.json")
	if err := errors.Join(err, json.Unmarshal(text, &fixture)); err != nil || len(fixture.Formats) != 2 {
		t.Fatal("cannot read the fixture:", err)
	}
	der, _ := x509.MarshalPKIXPublicKey(ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize)).Public())
	keys := strings.NewReplacer("SIGNER", fmt.Sprintf("%q", fixture.Key), "OTHER", fmt.Sprintf("%q", pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: der})))
	requiring := func(fields string) Requirements {
		return Requirements{policyOf(t, "verification: {"+keys.Replace(fields)+"}")}
	}
	now, signed := time.Date(2026, 1, 2, 0, 0, 0, 0, time.UTC), requiring("publicKeys: [SIGNER]")
	for format, evidence := range fixture.Formats {
		for fields, want := range map[string]string{
			"publicKeys: [OTHER, SIGNER], scan: {maxAgeHours: 25, rejectSeverities: [CRITICAL]}": "",
			"publicKeys: [OTHER]":                                    "no signature",
			"publicKeys: [SIGNER], scan: {publicKeys: [OTHER]}":      "no scan attestation",
			"publicKeys: [SIGNER], scan: {maxAgeHours: 24}":          "not within the last 24 hours",
			"publicKeys: [SIGNER], scan: {rejectSeverities: [HIGH]}": "CVE-2026-0001",
		} {
			_, err := requiring(fields).Verify(fixture.Digest, evidence, now)
			wantError(t, format+" with "+fields, err, want)
		}
		_, err := signed.Verify("sha256:"+strings.Repeat("0", 64), evidence, now)
		wantError(t, format+" of another image", err, "no signature")
		_, err = slices.Concat(signed, requiring("publicKeys: [OTHER]")).Verify(fixture.Digest, evidence, now)
		wantError(t, format+" with a second policy", err, "no signature")
	}
	tags, bundles := fixture.Formats["tags"], fixture.Formats["bundles"]
	tags.Signatures[0].Payload = append(tags.Signatures[0].Payload, ' ')
	for i := range bundles.Envelopes {
		bundles.Envelopes[i].Payload = append(bundles.Envelopes[i].Payload, ' ')
	}
	for format, evidence := range fixture.Formats { // The intact scan attestation must not count as a signature.
		_, err := signed.Verify(fixture.Digest, evidence, now)
		wantError(t, format+" with a changed payload", err, "no signature")
	}
}

func TestTheGatePinsOrWithholdsEveryImage(t *testing.T) {
	gate := Gate{Policies: Policies{policyOf(t, "verification: {exemptRepositories: [docker.io/library/busybox]}")}, Status: []v1alpha1.PlacementImage{
		{Image: "app:1", ApprovedDigest: "sha256:a", Usage: v1alpha1.ImageStored}, {Image: "app:2", Trust: v1alpha1.ImageRejected, Message: "unsigned"},
	}}
	for _, shape := range []string{
		"spec: {containers: [{image: %q}]}", "spec: {volumes: [{}, {image: {reference: %q}}]}", "spec: {groups: [{template: {initContainers: [{image: %q}]}}]}",
	} {
		for image, want := range map[string]string{"app:1": ":app:1@sha256:a]", "busybox:1": ":busybox:1]", "app:2": "unsigned", "busybox2": "still verifying"} {
			var manifest unstructured.Unstructured
			if err := yaml.Unmarshal(fmt.Appendf(nil, shape, image), &manifest.Object); err != nil {
				t.Fatal(err)
			}
			err := gate.Pin(&manifest)
			if got := fmt.Sprint(manifest.Object, err); !strings.Contains(got, want) || (err == nil) != strings.HasPrefix(want, ":") {
				t.Errorf("%s in %s: got %s, want %s", image, shape, got, want)
			}
		}
	}
	wantError(t, "a release with an approval under other requirements", gate.CheckRelease("app:1"), "still verifying")
	gate.Policies[0].Spec.Verification.Mode = v1alpha1.ImageVerificationAudit
	wantError(t, "mode Audit", gate.CheckRelease("app:2"), "")
}

func TestOnlyListedRegistriesMayBeContacted(t *testing.T) {
	policies := PoliciesFor([]*v1alpha1.ImagePolicy{
		policyOf(t, "registries: [{host: a.test}, {host: docker.io}]"), policyOf(t, "{namespaces: [other], registries: [{host: b.test}]}"),
	}, "pay")
	for image, want := range map[string]string{"a.test/app": "", "nginx": "", "b.test/app": "no ImagePolicy", "a.test:81/app": "no ImagePolicy", "a b": "invalid"} {
		_, err := policies.Registry(image)
		wantError(t, image, err, want)
	}
}

func TestValidateNamesTheProblem(t *testing.T) {
	for spec, want := range map[string]string{
		"registries: [{host: 'a.test:5000'}]":              "<nil>",
		"registries: [{host: 'https://a.test'}]":           "without a scheme",
		"registries: [{host: a.test, caBundle: x}]":        "PEM certificate",
		"verification: {scan: {publicKeys: [x]}}":          "scan.publicKeys",
		"verification: {exemptRepositories: ['a.test/*']}": "wildcard",
	} {
		if got := fmt.Sprint(Validate(policyOf(t, spec).Spec)); !strings.Contains(got, want) {
			t.Errorf("%s: got %s, want %s", spec, got, want)
		}
	}
}
