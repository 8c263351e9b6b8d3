#!/bin/sh
# Copies Istio's license, and the unmodified CRDs that the driver uses, from the version in test/istio/go.mod.
set -eu
cd "$(dirname "$0")"
module=../../../../../test/istio
go -C $module mod download istio.io/istio
istio=$(go -C $module list -m -f '{{.Dir}}' istio.io/istio)
install -m 644 "$istio/LICENSE" LICENSE.istio
awk 'BEGIN {RS = ORS = "\n---\n"} /name: (destinationrules|gateways|serviceentries|virtualservices)\.networking\.istio\.io/' \
	"$istio/manifests/charts/base/files/crd-all.gen.yaml" | gzip -9n >crds.yaml.gz
