package center

import (
	"fmt"
	"maps"
	"net/netip"
	"path/filepath"
	"slices"

	"k8s.io/client-go/tools/clientcmd"

	"tripod.dev/tripod/test/multikind/center/pki"
	"tripod.dev/tripod/test/multikind/cgroup"
)

// MaxWorkers is how many nodes a cluster can have in addition to its first.
const MaxWorkers = 7

// localVolumesPerWorker is how many PersistentVolumeClaims a worker can bind.
const localVolumesPerWorker = 16

// AddWorkers adds worker nodes to centers; counts is keyed by the center's name. The
// workers of north-1 are named north-1-worker1, north-1-worker2 and so on.
func AddWorkers(centers []Plan, counts map[string]int) error {
	index := func(name string) int { return slices.IndexFunc(centers, func(p Plan) bool { return p.Name == name }) }
	for _, name := range slices.Sorted(maps.Keys(counts)) {
		i := index(name)
		if i < 0 {
			return fmt.Errorf("plan workers: the lab has no center %q", name)
		}
		if counts[name] < 0 || counts[name] > MaxWorkers {
			return fmt.Errorf("plan workers: %s can have 0 to %d workers, not %d", name, MaxWorkers, counts[name])
		}
		for n := 1; n <= counts[name]; n++ {
			worker := centers[i].worker(n)
			if index(worker.Name) >= 0 {
				return fmt.Errorf("plan workers: a worker of %s would have the name of center %s", name, worker.Name)
			}
			centers[i].Workers = append(centers[i].Workers, worker)
		}
	}
	return nil
}

// worker returns the plan of the center's nth worker, counted from 1.
func (p Plan) worker(n int) Plan {
	suffix := fmt.Sprintf("-worker%d", n)
	address, pods := p.Address.As4(), p.PodCIDR.Addr().As4()
	address[3] += byte(20 * n)
	pods[2] = byte(n << (24 - nodePodBits))
	p.Name += suffix
	p.Address = netip.AddrFrom4(address)
	p.HardwareAddr = hardwareAddr(p.Address)
	p.HostLink += fmt.Sprintf("w%d", n)
	p.NodePodCIDR = netip.PrefixFrom(netip.AddrFrom4(pods), nodePodBits)
	p.Cgroup += cgroup.Group(suffix)
	p.HubStore, p.Workers = false, nil
	return p
}

// IsWorker reports whether the plan is that of a worker, and not of a center's first node.
func (p Plan) IsWorker() bool { return p.Name != p.Center }

// Machines returns a center's first node, followed by its workers.
func (p Plan) Machines() []Plan { return append([]Plan{p}, p.Workers...) }

// LocalVolumes returns the names of a worker's PersistentVolumes.
func (p Plan) LocalVolumes() []string {
	names := make([]string, localVolumesPerWorker)
	for i := range names {
		names[i] = fmt.Sprintf("%s-%d", p.Name, i)
	}
	return names
}

// PrepareWorker is Prepare for a worker. centerLib is the lib directory of the center's
// first node, which must be prepared, because its CA signs the worker's certificates.
func (p Plan) PrepareWorker(lib, centerLib string) error {
	ca, err := pki.OpenAuthority(filepath.Join(centerLib, "kubernetes", "pki"), "ca")
	if err != nil {
		return err
	}
	serving, err := ca.Issue(p.Name+"-kubelet-serving", p.kubeletServing())
	if err != nil {
		return err
	}
	files, err := p.render()
	if err != nil {
		return err
	}
	files["pki/ca.crt"] = ca.Certificate
	files["pki/kubelet-serving.crt"], files["pki/kubelet-serving.key"] = serving.Certificate, serving.Key
	for _, name := range []string{Kubelet, Proxy} {
		config, err := kubeconfig(ca, p.Name+"-"+name, p.APIServer(), users(p)[name])
		if err != nil {
			return err
		}
		if files[name+".kubeconfig"], err = clientcmd.Write(*config); err != nil {
			return fmt.Errorf("encode kubeconfig %s: %w", name, err)
		}
	}
	return p.writeFiles(filepath.Join(lib, "kubernetes"), files)
}
