#!/bin/sh
# Copies the unmodified upstream CRDs and their licenses into this directory.
set -eu
module() { (cd / && go mod download "$1") && echo "$(go env GOMODCACHE)/$1"; }
gateway=$(module sigs.k8s.io/gateway-api@v1.5.1)
traefik=$(module github.com/traefik/traefik/v3@v3.7.11)
cd "$(dirname "$0")"
for file in "$gateway"/config/crd/standard/*.yaml "$traefik"/docs/content/reference/dynamic-configuration/traefik.io_*.yaml; do
	case $file in *_vap_*) continue ;; esac
	echo ---
	sed '/^---$/d' "$file"
done | gzip -9n >crds.yaml.gz
cat "$gateway/LICENSE" >LICENSE.gateway-api
cat "$traefik/LICENSE.md" >LICENSE.traefik
