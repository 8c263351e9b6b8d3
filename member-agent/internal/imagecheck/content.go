package imagecheck

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"

	ociv1 "github.com/google/go-containerregistry/pkg/v1"
)

// checkContent checks that the registry has an image's configuration and layers for each platform, given as OS/ARCH.
// If no platform is known, it checks all that the image has.
func (r *repository) checkContent(ctx context.Context, m manifest, platforms []string) error {
	if m.Config.Digest.Hex != "" {
		return r.checkImage(ctx, m, platforms)
	}
	var needed []ociv1.Descriptor
	for _, platform := range platforms {
		i := slices.IndexFunc(m.Manifests, func(d ociv1.Descriptor) bool { return runsOn(d.Platform, platform) })
		if i < 0 {
			return missingPlatform(platform)
		}
		needed = append(needed, m.Manifests[i])
	}
	if len(platforms) == 0 {
		needed = m.Manifests
	}
	for _, descriptor := range needed {
		image, err := r.manifest(ctx, descriptor.Digest.String())
		if err != nil {
			return err
		}
		if err := r.checkImage(ctx, image, nil); err != nil {
			return err
		}
	}
	return nil
}

func (r *repository) checkImage(ctx context.Context, m manifest, platforms []string) error {
	if m.Config.Digest.Hex == "" {
		return fmt.Errorf("manifest %s is a nested index or has an unknown format", m.digest)
	}
	config, err := r.request(ctx, http.MethodGet, "blobs/"+m.Config.Digest.String(), maxManifestBytes)
	if err != nil {
		return describeMissing(err, "the image configuration "+m.Config.Digest.String())
	}
	var built ociv1.Platform
	if err := json.Unmarshal(config, &built); err != nil {
		return fmt.Errorf("cannot read the image configuration: %w", err)
	}
	for _, platform := range platforms {
		if !runsOn(&built, platform) {
			return missingPlatform(platform)
		}
	}
	for _, layer := range m.Layers {
		if !layer.MediaType.IsDistributable() {
			continue
		}
		_, err := r.request(ctx, http.MethodHead, "blobs/"+layer.Digest.String(), 0)
		if hasStatus(err, http.StatusNotFound, http.StatusMethodNotAllowed) { // Harbor's proxy cache fetches a blob only for GET.
			_, err = r.request(ctx, http.MethodGet, "blobs/"+layer.Digest.String(), 0)
		}
		if err != nil {
			return describeMissing(err, "layer "+layer.Digest.String())
		}
	}
	return nil
}

// runsOn is true on all platforms for content that names none, such as an image volume.
func runsOn(built *ociv1.Platform, platform string) bool {
	return built == nil || built.Architecture == "" || built.OS+"/"+built.Architecture == platform
}

func missingPlatform(platform string) error {
	return missingError("the image is not built for the cluster's " + platform + " nodes. Build it for that platform, or give the pods a node selector")
}
