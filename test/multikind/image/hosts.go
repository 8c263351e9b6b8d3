package image

import (
	"archive/tar"
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"syscall"
	"testing/fstest"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/tarball"

	"tripod.dev/tripod/test/toolbox/debian"
)

// HostProxy makes a stand-in for the image of deploy/hosts/chart/Containerfile, from the same Debian packages.
func (b Builder) HostProxy(ctx context.Context, reference string, artifact []byte, checksum string) (Archive, error) {
	base, err := b.build(ctx, packageImage{
		reference: "tripod.dev/host-proxy:base", set: debian.HostProxyImage,
		adapt: func(root string) error {
			return errors.Join(b.addUsers(ctx, root, "nobody:x:65534:65534::/nonexistent:/bin/false\n", "nogroup:x:65534:\n"), compilePython(ctx, root))
		},
		finish: func(files v1.Layer) (v1.Image, error) {
			return assemble(files, v1.Config{User: "65534:65534", Env: []string{"PATH=/usr/sbin:/usr/bin"}})
		},
	})
	if err != nil {
		return Archive{}, err
	}
	return cached(b.Cache, reference, fmt.Sprintf("%x", sha256.Sum256(fmt.Append(artifact, base.Key, checksum))), func() (v1.Image, error) {
		image, err := tarball.ImageFromPath(base.Path, nil)
		if err != nil {
			return nil, err
		}
		var content bytes.Buffer
		archive := tar.NewWriter(&content)
		err = archive.AddFS(fstest.MapFS{"artifact.tar.gz": {Mode: 0o444, Data: artifact}, "artifact.tar.gz.sha256": {Mode: 0o444, Data: []byte(checksum)}})
		err = errors.Join(err, archive.Close())
		files, layerErr := layer(content.Bytes())
		if err := errors.Join(err, layerErr); err != nil {
			return nil, err
		}
		return mutate.AppendLayers(image, files)
	})
}

// compilePython does the work of Debian's maintainer scripts. Python would otherwise compile Ansible at every start.
func compilePython(ctx context.Context, root string) error {
	return runIn(ctx, root, "python3 -m compileall -qq --invalidation-mode unchecked-hash /usr/lib/python3 /usr/lib/python3.* || test $? = 1")
}

func runIn(ctx context.Context, root, script string) error {
	command := exec.CommandContext(ctx, "/bin/sh", "-ec", script)
	command.Dir, command.Env, command.SysProcAttr = "/", []string{"PATH=/usr/sbin:/usr/bin"}, &syscall.SysProcAttr{Chroot: root}
	if out, err := command.CombinedOutput(); err != nil {
		return fmt.Errorf("configure %s: %w: %s", root, err, out)
	}
	return nil
}

// hostSetup replaces the maintainer scripts of a host's packages. It removes the units that would touch the kernel.
const hostSetup = `
chmod 4755 /usr/bin/sudo
chmod 440 /etc/sudoers
for kind in auth account password session session-noninteractive; do echo "${kind%-*} required pam_permit.so" >/etc/pam.d/common-$kind; done
cp /usr/share/openssh/sshd_config /etc/ssh/
echo 'UsePAM no' >/etc/ssh/sshd_config.d/lab.conf
ln -s /usr/lib/jvm/java-17-openjdk-*/bin/java /usr/bin/java
cd /usr/lib/systemd/system
rm -r *.target.wants
mkdir -p sysinit.target.wants multi-user.target.wants /opt /sysroot /mnt /home/deploy
ln -s ../systemd-journald.service ../systemd-tmpfiles-setup.service sysinit.target.wants/
ln -s ../dbus.service ../ssh.service multi-user.target.wants/
chown deploy: /home/deploy
`

const hostUsers = `sshd:*:100:65534::/run/sshd:/bin/false
messagebus:*:101:101::/nonexistent:/bin/false
deploy:*:1000:1000::/home/deploy:/bin/sh
`

// HostRoot returns a directory with the operating system of a lab's hosts. Nothing may write to it.
func (b Builder) HostRoot(ctx context.Context) (string, error) {
	packages, err := debian.Pinned(runtime.GOARCH, debian.VirtualMachine)
	if err != nil {
		return "", err
	}
	path := filepath.Join(b.Cache, fmt.Sprintf("host-%.8x", sha256.Sum256(fmt.Append(nil, recipe, debian.Digest(packages), hostSetup))))
	if _, err := os.Stat(path); err == nil {
		return path, nil
	}
	root, err := b.unpack(ctx, "of the hosts", packages)
	defer os.RemoveAll(root)
	if err == nil {
		err = b.addUsers(ctx, root, hostUsers, "deploy:x:1000:\nmessagebus:x:101:\nnogroup:x:65534:\n")
	}
	if err == nil {
		err = errors.Join(runIn(ctx, root, hostSetup), compilePython(ctx, root), os.Chmod(root, 0o755))
	}
	if err != nil {
		return "", err
	}
	return path, os.Rename(root, path)
}
