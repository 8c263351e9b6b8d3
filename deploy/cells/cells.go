// Package cells holds the manifests of the example ledger that runs as three cells in three centers.
package cells

import (
	"bytes"
	_ "embed" // the manifests
	"fmt"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/yaml"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// Values from the manifests that clients need.
const (
	Namespace = "bank"
	KeySpace  = "accounts"
	Slots     = 1000
	Host      = "api.bank.example.test"
	Database  = "ledger"
	User      = "ledger"
	Password  = "ledger-demo-only"
)

var (
	//go:embed 00-shared.yaml
	sharedManifests string
	//go:embed 10-route.yaml
	routeManifest string
	//go:embed 20-keyspace.yaml
	keySpaceManifest string
)

// Params adapt the manifests to a fleet.
type Params struct {
	// Addresses has a node address for each of the clusters north-1, north-2 and south-1.
	Addresses map[string]string
	// Gateways says that the clusters run deploy/traefik. Without gateways, every API pod connects to its cell's primary,
	// and clients call the node port of a cell.
	Gateways bool
}

// Render returns the shared objects as a YAML stream, and the KeySpace.
func Render(p Params) (shared string, k *v1alpha1.KeySpace, err error) {
	replacements := []string{"192.0.2.11", p.Addresses["north-1"], "192.0.2.12", p.Addresses["north-2"], "192.0.2.13", p.Addresses["south-1"]}
	if !p.Gateways {
		replacements = append(replacements, "@${cell}-db/", "@${cell}-rw/", "public.edge", "{cell}-api", `, "${cell}-api"]`, "]")
	}
	adapt := strings.NewReplacer(replacements...).Replace
	if err := yaml.UnmarshalStrict([]byte(adapt(keySpaceManifest)), &k); err != nil {
		return "", nil, fmt.Errorf("parse the example KeySpace: %w", err)
	}
	if p.Gateways {
		return sharedManifests + "---\n" + adapt(routeManifest), k, nil
	}
	k.Spec.Routing = nil
	k.Spec.Template.Objects = slices.DeleteFunc(k.Spec.Template.Objects, func(object runtime.RawExtension) bool {
		return bytes.Contains(object.Raw, []byte(`"gateway":`))
	})
	return sharedManifests, k, nil
}
