#!/usr/bin/env bash
# build.sh VERSION OUT PLATFORM... writes a release into the folder OUT; `make release`
# calls it. OUT appears when it is complete. COMPRESSION is a level of gzip, 0 to 9.
set -euo pipefail
shopt -s nullglob
umask 022
version=$1 target=$(realpath -m "$2") level=${COMPRESSION:-6}
shift 2
cd "$(dirname "$0")/../.."
here=deploy/release

fail() { echo "make release: $*" >&2; exit 1; }
step() { printf '%4ds  %s\n' $SECONDS "$*"; }
tool() { "$work/release" -version "$version" -compression "$level" "$@"; }
archive() { tar --sort=name --owner=0 --group=0 --numeric-owner --mtime="@$SOURCE_DATE_EPOCH" -c "$@"; }
compress() { pigz -n "-$level"; }

[[ $version =~ ^[01]\.[0-9]+\.[0-9]+(-[0-9a-z.]+)?$ ]] || fail "RELEASE_VERSION is '$version': write it as 0.1.0 or 0.1.0-rc.1"
[[ "$* " =~ ^((linux|darwin)/(amd64|arm64)\ )+$ && $* = *linux* ]] || fail "PLATFORMS is '$*': choose linux/amd64 or linux/arm64, and any more of these, darwin/amd64 and darwin/arm64"
if git rev-parse -q --verify "refs/tags/v$version" >/dev/null && ! git diff --quiet "v$version"; then
	fail "v$version is released with other content, and nodes keep an image whose tag they have: raise RELEASE_VERSION"
fi
[ ! -e "$target" ] || [ -f "$target/tripod_${version}_offline.tar" ] || fail "$target exists and is no release $version: choose another OUT"
SOURCE_DATE_EPOCH=$(git log -1 --format=%ct)
export SOURCE_DATE_EPOCH
mkdir -p "$(dirname "$target")"
work=$(mktemp -d "$target.XXXXXX")
trap 'rm -rf "$work"' EXIT
out=$work/tripod_$version
mkdir "$out"

# programs OS ARCH FOLDER. Agent and guard run in pods, so they are for Linux alone.
programs() {
	local commands=(./cmd/tripodctl ./cmd/tripod-hub) module=failover/guard/postgresql/module mysql=failover/guard/internal/servermodule major
	if [ "$1" = linux ]; then
		commands=(./cmd/...)
		$module/build.sh "$2"
		for major in ${POSTGRESQL:-15 16 17 18}; do
			[ -f "$module/built/tripod_commits-$major-$2.so" ] || fail "the guard has no module for PostgreSQL $major on $2: see above; POSTGRESQL=15 asks for that one alone"
		done
		$mysql/build.sh "$2"
		[ -f "$mysql/built/tripod_module-$2.so" ] || fail "the guard has no module for MariaDB and MySQL on $2: see above"
	fi
	GOOS=$1 GOARCH=$2 go build -ldflags "-s -w -X tripod.dev/tripod/hub.Version=$version -X main.version=$version" -o "$3/" "${commands[@]}"
	tool sbom "$3"/* >"$out/${3##*/}.cdx.json"
	cp LICENSE docs/install.md $here/install.sh "$3"
	[ "$1" != linux ] || cp deploy/hub/tripod-hub.service "$3"
	archive -C "$work" "${3##*/}" | compress >"$out/${3##*/}.tar.gz"
}

# packages ARCH FOLDER. Both formats sort a version with ~ before its release.
packages() {
	local root=$work/root-$1 number=${version/-/\~} machine=x86_64
	[ "$1" = amd64 ] || machine=aarch64
	install -D -t "$root/usr/bin" "$2/tripod-hub" "$2/tripodctl"
	install -D -m 644 -t "$root/usr/share/doc/tripod" LICENSE docs/install.md deploy/hub/alerts.yaml
	install -D -m 644 -t "$root/usr/share/doc/tripod/dashboards" deploy/hub/dashboards/*.json
	sed '/^# \/etc/d; s|/usr/local/bin|/usr/bin|' deploy/hub/tripod-hub.service | install -D -m 644 /dev/stdin "$root/usr/lib/systemd/system/tripod-hub.service"
	rpmbuild --quiet -bb --target "$machine-linux" -D "_topdir $work/rpm" -D "_dbpath $work/rpm/db" -D "number $number" -D "tree $root" \
		-D "_binary_payload w$level.gzdio" $here/tripod.spec >/dev/null
	mv "$work/rpm/RPMS/$machine"/*.rpm "$out"
	install -D -t "$root/DEBIAN" $here/debian/p*
	sed "s/@VERSION@/$number/; s/@ARCH@/$1/" $here/debian/control >"$root/DEBIAN/control"
	dpkg-deb --root-owner-group -Zgzip "-z$level" --build "$root" "$out/tripod_${version}_$1.deb" >/dev/null
}

manifests() {
	local part
	for part in agent hosts hub; do
		cp -r deploy/$part/chart "$work/tripod-$part"
		sed -i -E "/^#/d; s/^(version|appVersion): .*/\1: $version/" "$work/tripod-$part/Chart.yaml"
		archive -C "$work" tripod-$part | compress >"$out/tripod-$part-$version.tgz"
	done
	cp -r deploy/agent/kustomize "$out"
	tool base >"$out/kustomize/base/agent.yaml"
}

module_proxy() {
	local folder=$out/goproxy/tripod.dev/tripod/@v
	mkdir -p "$folder" "$work/source"
	git ls-files -z | tar -c --null --ignore-failed-read -T - | tar -x -C "$work/source"
	tool module "$work/source" >"$folder/v$version.zip"
	cp go.mod "$folder/v$version.mod"
	echo "{\"Version\": \"v$version\"}" >"$folder/v$version.info"
	echo "v$version" >"$folder/list"
}

go build -ldflags '-s -w' -o "$work/release" ./$here
for platform; do
	os=${platform%/*} arch=${platform#*/}
	step "programs for $platform"
	programs "$os" "$arch" "${out}_${os}_$arch"
	if [ "$os" = linux ]; then
		step "packages for $arch"
		packages "$arch" "${out}_linux_$arch"
		go run ./test/toolbox unpack archiver-image "$arch" "${out}_linux_$arch/archiver-image"
	fi
done
step "images"
tool images "$out" "$out"_linux_* >/dev/null
step "charts, kustomize base, Go module"
manifests
module_proxy
cp LICENSE docs/install.md $here/install.sh $here/external-images.txt "$out"
step "checksums, offline archive"
(cd "$out" && find . -type f -printf '%P\n' | LC_ALL=C sort | xargs openssl sha256 -r) >"$work/SHA256SUMS"
mv "$work/SHA256SUMS" "$out"
archive -C "$work" "tripod_$version" >"${out}_offline.tar"
mv "${out}_offline.tar" "$out"
(cd "$out" && openssl sha256 -r ./*_offline.tar | sed 's|\./||' >>SHA256SUMS)
rm -rf "$target"
mv "$out" "$target"
step "the release is in $target; install.md there says how to use it"
