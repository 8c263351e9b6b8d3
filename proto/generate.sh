#!/bin/sh
# Generates the Go code beside every .proto. Plugins come from the Go module
# proxy at the versions below; protoc comes from Debian (protobuf-compiler).
set -eu
cd "$(dirname "$0")/.."
plugins=$PWD/bin/protoc-plugins-$(git hash-object proto/generate.sh | cut -c 1-8) # A new version needs a new directory.
mkdir -p "$plugins"
make --no-print-directory deps PACKAGES='protobuf-compiler libprotobuf-dev'
[ -x "$plugins/protoc-gen-go" ] || GOBIN=$plugins go install google.golang.org/protobuf/cmd/protoc-gen-go@v1.36.12
[ -x "$plugins/protoc-gen-go-grpc" ] || GOBIN=$plugins go install google.golang.org/grpc/cmd/protoc-gen-go-grpc@v1.6.2
PATH=$plugins:$PATH protoc -I proto \
	--go_out=proto --go_opt=module=tripod.dev/tripod/proto \
	--go-grpc_out=proto --go-grpc_opt=module=tripod.dev/tripod/proto \
	$(cd proto && find . -name '*.proto' | sed 's|^\./||' | sort)

# HTTP and JSON are a package of their own, so that only the hub links them.
for plugin in protoc-gen-grpc-gateway protoc-gen-openapiv2; do
	[ -x "$plugins/$plugin" ] || GOBIN=$plugins go install github.com/grpc-ecosystem/grpc-gateway/v2/$plugin@v2.35.0
done
http=proto/hub/v1/hubhttp
PATH=$plugins:$PATH protoc -I proto \
	--grpc-gateway_out=$http --grpc-gateway_opt=module=tripod.dev/tripod/proto/hub/v1,standalone=true,grpc_api_configuration=$http/routes.yaml \
	--openapiv2_out=$http --openapiv2_opt=allow_merge=true,merge_file_name=hub,expand_slashed_path_patterns=true \
	--openapiv2_opt=grpc_api_configuration=$http/routes.yaml,openapi_configuration=$http/openapi.yaml \
	hub/v1/fleet.proto hub/v1/recovery.proto hub/v1/audit.proto hub/v1/releases.proto
sed -i 's/^\([Pp]ackage\) hubv1/\1 hubhttp/' $http/*.pb.gw.go
