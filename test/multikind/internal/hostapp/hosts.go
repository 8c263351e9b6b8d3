// Package hostapp runs Tomcat on the lab's hosts, and releases it with the chart tripod-hosts. The header Server of a
// response is the application's version.
package hostapp

import (
	"context"
	"crypto/ed25519"
	"encoding/pem"
	"errors"
	"fmt"

	"golang.org/x/crypto/ssh"
	"golang.org/x/sync/errgroup"

	"tripod.dev/tripod/test/multikind/lab"
)

const (
	// Unit runs Tomcat from Directory/current.
	Unit      = "shop.service"
	Directory = "/opt/shop"
	// HeaderVersion is the header with the application's version.
	HeaderVersion = "Server"
)

// provision prepares a host as docs/hosts.md says. Its argument is the public key of the user deploy.
const provision = `
install -d -o deploy /opt/shop /home/deploy/.ssh
echo '%s' >/home/deploy/.ssh/authorized_keys
echo 'deploy ALL=(root) NOPASSWD: /usr/bin/systemctl restart shop.service' >/etc/sudoers.d/shop
cat >/etc/systemd/system/shop.service <<'EOF'
[Service]
User=deploy
ExecStart=/usr/bin/java -Xmx64m -XX:+UseSerialGC -XX:TieredStopAtLevel=1 -Dcatalina.home=/usr/share/tomcat10 -Dcatalina.base=/opt/shop/current \
  -cp /usr/share/tomcat10/bin/bootstrap.jar:/usr/share/tomcat10/bin/tomcat-juli.jar org.apache.catalina.startup.Bootstrap start
SuccessExitStatus=143
[Install]
WantedBy=multi-user.target
EOF
systemctl daemon-reload
systemctl --quiet enable shop.service
sync -f /
cut -d' ' -f1,2 /etc/ssh/ssh_host_ed25519_key.pub`

// Hosts are running hosts on which the application can be installed.
type Hosts struct {
	VMs []*lab.VM
	// PrivateKey logs in as the user deploy. HostKeys corresponds to VMs.
	PrivateKey string
	HostKeys   []string
	kubeconfig string
}

// StartHosts boots new hosts. The caller must call Remove, also after an error.
func StartHosts(ctx context.Context, l *lab.Lab, count int) (*Hosts, error) {
	h := &Hosts{HostKeys: make([]string, count), kubeconfig: l.Kubeconfig()}
	public, private, _ := ed25519.GenerateKey(nil) // It reads from a source that cannot fail.
	authorized, err := ssh.NewPublicKey(public)
	block, marshalErr := ssh.MarshalPrivateKey(private, "")
	if err := errors.Join(err, marshalErr); err != nil {
		return h, err
	}
	h.PrivateKey = string(pem.EncodeToMemory(block))
	var booting errgroup.Group
	for i := range count {
		vm := l.VM(i + 1)
		h.VMs = append(h.VMs, vm)
		booting.Go(func() (err error) {
			if err = errors.Join(vm.Remove(ctx), vm.PowerOn(ctx)); err == nil {
				h.HostKeys[i], err = vm.Run(ctx, fmt.Sprintf(provision, ssh.MarshalAuthorizedKey(authorized)))
			}
			return err
		})
	}
	return h, booting.Wait()
}

// Addresses returns the hosts' IP addresses.
func (h *Hosts) Addresses() (addresses []string) {
	for _, vm := range h.VMs {
		addresses = append(addresses, vm.Address)
	}
	return addresses
}

// KnownHosts returns the hosts' keys in the format of known_hosts.
func (h *Hosts) KnownHosts() (lines string) {
	for i, vm := range h.VMs {
		lines += vm.Address + " " + h.HostKeys[i] + "\n"
	}
	return lines
}

// Remove erases the hosts.
func (h *Hosts) Remove(ctx context.Context) (err error) {
	for _, vm := range h.VMs {
		err = errors.Join(err, vm.Remove(ctx))
	}
	return err
}
