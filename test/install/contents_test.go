package install

import (
	"io"
	"log"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/google/go-containerregistry/pkg/registry"
)

func TestTheReleaseHasEveryPlatform(t *testing.T) {
	p := withRelease(t)
	t.Parallel()
	p.run(`cd "$RELEASE"; diff <(find * -type f ! -name SHA256SUMS | xargs openssl sha256 -r | sort) <(sort SHA256SUMS)`)
	p.run(`helm show chart "$RELEASE/tripod-hub-$VERSION.tgz"`, "appVersion: "+*version)
	p.run(`helm template "$RELEASE/tripod-agent-$VERSION.tgz" --set 'cluster=a,hub={b}'`, "tripod.dev/agent:"+*version)
	p.run(`helm template "$RELEASE/tripod-hosts-$VERSION.tgz" --set 'image=i,hosts.a={b},unit=u,directory=/d,ssh.secret=s,ssh.knownHosts=k'`, "kind: Placement")
	p.run(`kubectl kustomize "$RELEASE/kustomize/base"`, "tripod.dev/agent:"+*version)
	for platform := range strings.FieldsSeq(*platforms) {
		system, arch, _ := strings.Cut(platform, "/")
		p.export("NAME=tripod_"+*version+"_"+system+"_"+arch, "ARCH="+arch, "MACHINE="+map[string]string{"amd64": "x86_64", "arm64": "aarch64"}[arch])
		p.run(`tar -I pigz -xf "$RELEASE/$NAME.tar.gz"`)
		p.run(`cat "$RELEASE/$NAME.cdx.json"`, "CycloneDX", "pkg:golang/github.com/hashicorp/raft@v", "pkg:golang/stdlib@")
		for _, program := range []string{"tripodctl", "tripod-hub"} {
			p.run("go version -m $NAME/"+program, "GOOS="+system, "GOARCH="+arch)
		}
		if system != "linux" {
			continue
		}
		p.run(`grep -q tripod_commits-15-$ARCH.so $NAME/tripod-guard`)
		p.run(`dpkg-deb -f "$RELEASE"/*_$ARCH.deb`, "Architecture: "+arch)
		p.run(`rpm --dbpath $PWD/rpm -qp --dump "$RELEASE"/*.$MACHINE.rpm`, "tripod-hub.service", p.run("openssl sha256 -r $NAME/tripod-hub")[:64])
		for part, user := range map[string]string{"agent": `"User": "65532:65532"`, "hub": `"User": "65532:65532"`, "guard": ""} {
			p.run(`skopeo --override-arch $ARCH inspect --config "oci-archive:$RELEASE/tripod-`+part+`_$VERSION.oci.tar:$VERSION"`,
				`"architecture": "`+arch, "/tripod-"+part, user)
		}
		p.run(`skopeo --override-arch $ARCH inspect --config "oci-archive:$RELEASE/tripod-archiver_$VERSION.oci.tar:$VERSION"`,
			`"architecture": "`+arch, "/tripod-guard", "SSL_CERT_FILE")
	}
}

func TestThePackagesInstallAndLeave(t *testing.T) {
	p := withRelease(t)
	t.Parallel()
	for _, format := range [][2]string{
		{`dpkg --root $PWD/root --log /dev/null --force-script-chrootless --force-unsafe-io -i "$RELEASE"/*_$ARCH.deb`,
			`dpkg --root $PWD/root --log /dev/null --force-script-chrootless -P tripod`},
		{`rpm --root $PWD/root --dbpath /var/rpm --nodeps --noscripts -i "$RELEASE"/*.$(uname -m).rpm`,
			`rpm --root $PWD/root --dbpath /var/rpm --noscripts -e tripod`},
	} {
		p.run("mkdir -p root; " + format[0])
		p.run(`root$(grep -oP '^ExecStart=\K\S+' root/usr/lib/systemd/system/tripod-hub.service) --version`, *version)
		p.run(format[1])
		p.silent(`find root -type f ! -path 'root/var/*'`)
	}
}

func TestImagesReachARegistry(t *testing.T) {
	skipInSlice(t)
	p := withRelease(t)
	server := httptest.NewServer(registry.New(registry.Logger(log.New(io.Discard, "", 0))))
	defer server.Close()
	p.export("REGISTRY=" + server.Listener.Addr().String() + "/tripod")
	p.run(`"$RELEASE/install.sh" push $REGISTRY --dest-tls-verify=false`, "haproxy")
	p.run(`diff <(skopeo inspect --config --tls-verify=false docker://$REGISTRY/agent:$VERSION) <(skopeo inspect --config "oci-archive:$RELEASE/tripod-agent_$VERSION.oci.tar")`)
}

// The module cache is the test's own, because a version in a cache never changes.
func TestGoInstall(t *testing.T) {
	p := withRelease(t)
	t.Parallel()
	install := `GOPROXY="file://$RELEASE/goproxy,file://$(go env GOMODCACHE)/cache/download,$(go env GOPROXY)" GOSUMDB=off GOMODCACHE=$PWD/modules GOBIN=$PWD go install -modcacherw `
	if testing.Short() {
		p.run(install + "-n tripod.dev/tripod/cmd/tripod-guard@v$VERSION")
		return
	}
	for _, program := range []string{"tripodctl", "tripod-hub", "tripod-agent", "tripod-guard"} {
		p.run(install+"tripod.dev/tripod/cmd/"+program+"@v$VERSION; ./"+program+" --version", " "+*version)
	}
}

func TestMakeInstallFromAClone(t *testing.T) {
	skipInSlice(t)
	p := withRelease(t)
	p.run(`git clone -q "file://$SOURCE" tripod; make -C tripod install`, "The hub is ready")
	p.silent(`find tripod/bin -maxdepth 1 -type f ! -name 'tripod*'`)
	p.run("kubectl create namespace kept; make -C tripod install; kubectl get namespace kept")
	p.refused("XDG_STATE_HOME=$PWD/second make -C tripod install", "in use")
	p.run("make -C tripod uninstall", "data stays")
	p.run("make -C tripod uninstall PURGE=1")
	p.silent("find prefix state -type f")
}

func TestADamagedArchiveIsNotInstalled(t *testing.T) {
	p := withRelease(t)
	p.refused(`cp "$RELEASE"/{install.sh,SHA256SUMS} .; echo x > tripod_${VERSION}_linux_$ARCH.tar.gz; ./install.sh programs`, "does not match SHA256SUMS")
}
