package images

import (
	"crypto/x509"
	"slices"
	"strings"

	"github.com/google/go-containerregistry/pkg/name"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/validation/field"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/readiness/images/cosign"
)

// Validate returns the first problem that the schema cannot detect. It never repeats a key, which could be a private one.
func Validate(spec v1alpha1.ImagePolicySpec) *field.Error {
	for i, registry := range spec.Registries {
		if err := validateRegistry(field.NewPath("spec", "registries").Index(i), registry); err != nil {
			return err
		}
	}
	v, path := spec.Verification, field.NewPath("spec", "verification")
	if v == nil {
		return nil
	}
	if _, err := cosign.ParseKeys(v.PublicKeys); err != nil {
		return field.Invalid(path.Child("publicKeys"), field.OmitValueType{}, err.Error())
	}
	if v.Scan != nil {
		if _, err := cosign.ParseKeys(v.Scan.PublicKeys); err != nil {
			return field.Invalid(path.Child("scan", "publicKeys"), field.OmitValueType{}, err.Error())
		}
	}
	for i, repository := range v.ExemptRepositories {
		if _, err := name.NewRepository(repository); err != nil {
			return field.Invalid(path.Child("exemptRepositories").Index(i), repository, "must be an image name without a tag, digest or wildcard")
		}
	}
	return nil
}

func validateRegistry(path *field.Path, registry v1alpha1.ImageRegistry) *field.Error {
	hosts := slices.Concat([]string{registry.Host}, registry.AdditionalHosts)
	for i, mirror := range registry.Mirrors {
		hosts = append(hosts, mirror.Host)
		if _, err := metav1.LabelSelectorAsSelector(mirror.Clusters.LabelSelector); err != nil {
			return field.Invalid(path.Child("mirrors").Index(i).Child("clusters"), field.OmitValueType{}, err.Error())
		}
	}
	for _, host := range hosts {
		if _, err := name.NewRegistry(host, name.StrictValidation); err != nil || strings.Contains(host, "*") {
			return field.Invalid(path, host, "a host must be NAME or NAME:PORT, without a scheme, path or wildcard. A mirror has the field path")
		}
	}
	if registry.CABundle != "" && !x509.NewCertPool().AppendCertsFromPEM([]byte(registry.CABundle)) {
		return field.Invalid(path.Child("caBundle"), field.OmitValueType{}, "must contain a PEM certificate")
	}
	return nil
}
