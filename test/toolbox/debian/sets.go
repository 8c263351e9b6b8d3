// Package debian downloads pinned Debian packages and unpacks them into a directory. It needs
// neither apt nor root, installs nothing, and runs no maintainer script.
package debian

import (
	"slices"
	"strings"
)

// Set names packages that are unpacked together.
type Set string

// The sets of the toolbox, which share one directory.
const (
	// Lab is the operating system of a lab's nodes.
	Lab Set = "lab"
	// Compiler compiles the guard's PostgreSQL module on a host without gcc.
	Compiler Set = "compiler"
	// Tests has the databases and other programs that tests start.
	Tests Set = "tests"
	// Peers has the systems that the benchmarks compare Tripod with.
	Peers Set = "peers"
	// Emulator has QEMU.
	Emulator Set = "emulator"
)

// The sets of container images.
const (
	PostgreSQLImage Set = "postgresql-image"
	MariaDBImage    Set = "mariadb-image"
	// NetworkToolsImage has the clients and servers that the MCS conformance suite runs.
	NetworkToolsImage Set = "network-tools-image"
	HAProxyImage      Set = "haproxy-image"
	// PgBouncerImage has a version that supports prepared statements.
	PgBouncerImage Set = "pgbouncer-image"
	// JavaImage has a JVM, HikariCP and pgJDBC.
	JavaImage Set = "java-image"
	// MediaWikiImage has MediaWiki, PHP and Apache.
	MediaWikiImage Set = "mediawiki-image"
	// GiteaImage has what Gitea's binary needs.
	GiteaImage Set = "gitea-image"
	// HostProxyImage has Ansible, an SSH client and HAProxy, for the pods that represent hosts.
	HostProxyImage Set = "host-proxy-image"
	// VirtualMachine is the operating system of a lab's hosts, with systemd, sshd and Tomcat.
	VirtualMachine Set = "virtual-machine"
	// ArchiverImage has pgBackRest and its libraries. Unlike the other images, it is released.
	ArchiverImage Set = "archiver-image"
	// OfficialLayer and BitnamiLayer are added to PostgreSQLImage, which has their dependencies.
	OfficialLayer Set = "official-layer"
	BitnamiLayer  Set = "bitnami-layer"
)

const (
	debian12 = "bookworm"
	debian13 = "trixie"
	debian14 = "forky"
)

// recipe is what `make pins` resolves into a set's packages.
type recipe struct {
	release  string
	packages string
	// alone omits the dependencies.
	alone bool
	// without omits these dependencies.
	without string
	// architecture is empty for all.
	architecture string
}

func (r recipe) existsFor(architecture string) bool {
	return r.architecture == "" || r.architecture == architecture
}

const shell = "base-files bash coreutils dash grep libc-bin sed tzdata "

const (
	ceph = "ceph-mgr ceph-mon ceph-osd rbd-mirror"
	// cephExtras serve only disk provisioning and the manager's Python modules.
	cephExtras = "binutils ceph-mgr-modules-core cryptsetup-bin e2fsprogs gdisk hdparm logrotate lvm2 nvme-cli parted psmisc python3-bcrypt " +
		"python3-cherrypy3 python3-jwt python3-openssl python3-pecan python3-requests python3-werkzeug smartmontools sudo uuid-runtime xfsprogs"
)

var recipes = map[Set]recipe{
	Lab: {release: debian12, packages: shell + "btrfs-progs conntrack containerd containernetworking-plugins curl diffutils " +
		"e2fsprogs etcd-client findutils gzip hostname iproute2 iptables jq mawk mount netbase nftables procps runc tar util-linux"},
	Compiler: {release: debian12, packages: "gcc libc6-dev"},
	Tests: {release: debian12, packages: "bsdutils gcc git haproxy libc6-dev make mariadb-backup mariadb-client mariadb-server-core openssl " +
		"patchelf pgbackrest postgresql-15 unbound-host xz-utils"},
	Peers: {release: debian12, packages: "etcd-server haproxy openssl patroni pg-auto-failover-cli postgresql-15 " +
		"postgresql-15-auto-failover postgresql-15-repmgr python3-etcd"},

	// initdb, archive commands and people need a shell, and kubectl cp needs tar. The pooler runs from the
	// same image, and generates its own certificate.
	PostgreSQLImage: {release: debian12, packages: shell + "findutils gzip openssl pgbouncer postgresql-15 tar"},
	// mariadb-install-db is a shell script.
	MariaDBImage:  {release: debian12, packages: shell + "hostname mariadb-backup mariadb-client mariadb-server-core tar"},
	OfficialLayer: {release: debian12, packages: "gosu libbz2-1.0 locales pgbackrest", alone: true},
	BitnamiLayer:  {release: debian12, packages: "libnss-wrapper locales", alone: true},

	NetworkToolsImage: {release: debian12, packages: shell + "bind9-dnsutils mawk netcat-openbsd socat"},
	HAProxyImage:      {release: debian13, packages: "haproxy"},
	PgBouncerImage:    {release: debian13, packages: "pgbouncer", without: "postgresql-common python3 python3-psycopg2"},
	JavaImage:         {release: debian12, packages: "libhikaricp-java libpostgresql-jdbc-java openjdk-17-jre-headless"},
	MediaWikiImage: {release: debian12, packages: shell + "libapache2-mod-php8.2 media-types mediawiki php8.2-cli php8.2-intl php8.2-mbstring " +
		"php8.2-mysql php8.2-xml", without: "apache2 php php-cli php-common php-intl php-mbstring php-mysql php-xml"},
	GiteaImage: {release: debian12, packages: shell + "git libgcc-s1"},

	HostProxyImage: {release: debian12, packages: shell + "ansible-core gzip haproxy openssh-client tar"},
	VirtualMachine: {release: debian12, packages: shell + "curl dbus findutils gzip libpam-runtime libtomcat10-java mount openjdk-17-jre-headless " +
		"openssh-server python3 sudo systemd tar tomcat10-common util-linux"},
	// The pgBackRest of earlier Debian releases supports neither PostgreSQL 18 nor S3 over plain HTTP.
	ArchiverImage: {release: debian14, packages: "ca-certificates pgbackrest", without: "libc-gconv-modules-extra openssl"},

	// make test-machines boots a guest, and enters a root of another distribution.
	Emulator: {release: debian12, architecture: "amd64", packages: "fdisk qemu-system-x86"},
	"guest": {release: debian12, architecture: "amd64", packages: shell + "diffutils dpkg findutils gzip iproute2 iptables kmod " +
		"linux-image-cloud-amd64 mawk mount procps systemd tar util-linux"},
	"debian-13": {release: debian13, architecture: "amd64", packages: shell + "apt diffutils dpkg findutils gzip libpam-runtime make mawk mount sudo util-linux"},

	// test/debian13/unpack.sh makes these run beside the toolbox's older versions.
	"postgresql-17": {release: debian13, packages: "postgresql-17"},
	"mariadb-11.8":  {release: debian13, packages: "mariadb-backup mariadb-client mariadb-server-core"},
	"patroni-4":     {release: debian13, packages: "patroni", alone: true},

	// make prometheus and make blackbox-exporter copy their binaries into bin/, and make test-images runs the registry.
	"prometheus":        {release: debian12, packages: "prometheus", alone: true},
	"blackbox-exporter": {release: debian12, packages: "prometheus-blackbox-exporter", alone: true},
	"registry":          {release: debian12, packages: "docker-registry", alone: true},

	// make policy-controller unpacks it into bin/. The set Lab has its dependencies.
	"ipset": {release: debian12, packages: "ipset libipset13", alone: true},

	// make test-ceph runs these from directories of their own.
	"ceph-16": {release: debian12, packages: ceph, without: cephExtras},
	"ceph-18": {release: debian13, packages: ceph, without: cephExtras},

	// The guard's module is compiled against these. No Debian release has PostgreSQL 16.
	"headers-15": {release: debian12, packages: "postgresql-server-dev-15", alone: true},
	"headers-17": {release: debian13, packages: "postgresql-server-dev-17", alone: true},
	"headers-18": {release: debian14, packages: "postgresql-server-dev-18", alone: true},
}

// skippedDependencies are needed only by maintainer scripts, Perl tools or PostgreSQL's JIT compiler.
var skippedDependencies = strings.Fields(`adduser base-passwd debconf debianutils dpkg git-man init-system-helpers initramfs-tools linux-base
	libconfig-inifiles-perl liberror-perl libllvm14 libllvm19 locales lsb-base passwd perl perl-base postgresql-client-common
	postgresql-common postgresql-common-dev sensible-utils ssl-cert sysvinit-utils ucf`)

// skippedPaths are prefixes of paths that are not unpacked.
var skippedPaths = []string{
	"usr/share/doc/", "usr/share/man/", "usr/share/locale/", "usr/share/lintian/", "usr/share/info/",
	"usr/share/postgresql/15/man/", "usr/lib/postgresql/15/lib/bitcode/", "usr/lib/postgresql/15/lib/llvmjit",
	"usr/share/bug/", "usr/share/menu/",
}

func skipped(path string) bool {
	return slices.ContainsFunc(skippedPaths, func(prefix string) bool { return strings.HasPrefix(path+"/", prefix) })
}
