#!/bin/bash
# Copies KEDA's source into _keda, where go.mod expects it. KEDA links a client library for each of its scalers and secret
# stores, so the copy keeps only the cron scaler. The reconcilers and the scaling logic are unchanged.
set -euo pipefail
cd "$(dirname "$0")"
version=v2.21.0
checksum='h1:R6z2HZvstK4RLUMxroNACzBj74xGxt3kG59b5Xc+Xps='

module=$(cd / && "${GO:-go}" mod download -json "github.com/kedacore/keda/v2@$version")
grep -qF "$checksum" <<<"$module" || { echo "the module of KEDA $version does not have the checksum $checksum" >&2; exit 1; }
source=$(awk -F '"' '$2 == "Dir" {print $4}' <<<"$module")
rm -rf _keda
mkdir _keda
cp -r --no-preserve=mode "$source"/{apis,config,controllers,pkg,version} _keda
cd _keda
printf 'module github.com/kedacore/keda/v2\n\ngo 1.27.0\n' >go.mod
find . \( -name '*_test.go' -o -name '*.md' \) -delete

find pkg/scalers -maxdepth 1 -type f ! -name scaler.go ! -name cron_scaler.go -delete
sed -i '/TRIGGERS-START/,/TRIGGERS-END/c return scalers.NewCronScaler(config)' pkg/scaling/scalers_builder.go

rm pkg/scaling/resolver/{aws_secretmanager,azure_keyvault,gcp_secretmanager}_handler.go pkg/eventemitter/azure_event_grid_topic_handler.go
sed -i -E -e '/scalers\/azure"/d' -e '/^\t{3}if triggerAuthSpec\.(Azure|GCP|Aws)/,/^\t{3}\}$/d' pkg/scaling/resolver/scale_resolvers.go
sed -i '/^\tif spec.Destination.AzureEventGridTopic/,/^\t}$/d' pkg/eventemitter/eventemitter.go
sed -i 's/authParams, podIdentity, err :=/_, _, err :=/' pkg/eventemitter/eventemitter.go
