package csiaddons

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"tripod.dev/tripod/failover/driver"
)

var errNotBound = errors.New("is not bound to a CSI volume. Bind it to a PersistentVolume with the same volumeHandle as in the other cluster")

// Observe implements driver.Driver.
func (d *sharedDriver) Observe(ctx context.Context, dataset driver.Dataset) driver.Observation {
	ctx, cancel := context.WithTimeout(ctx, observeLimit)
	defer cancel()
	var o driver.Observation
	r, err := d.load(ctx, dataset)
	if err == nil {
		o, err = r.observe(ctx)
	}
	if err != nil {
		return driver.Observation{Role: driver.RoleNone, State: driver.StateUnknown, GuardKnown: true, Message: err.Error()}
	}
	return o
}

// observe uses the epoch as the position, as the driver for mirrored volumes does.
func (r *sharedReplica) observe(ctx context.Context) (driver.Observation, error) {
	m := r.state
	o := driver.Observation{Role: driver.RoleNone, State: driver.StateStopped, Epoch: m.Epoch, HeldEpoch: m.HeldEpoch, GuardKnown: true, Copy: driver.CopyWhole}
	unfenced, err := r.observeFence(ctx, &o)
	if err == nil {
		o.NodeAddresses, err = r.nodes.get(ctx, r.volumes.cluster.Core.Nodes())
	}
	if err == nil {
		o.VolumeID, err = r.volumeID(ctx)
	}
	if m.Settled {
		o.Position = driver.Position{Text: fmt.Sprintf("the last write of epoch %d", m.Epoch), Bytes: m.Epoch}
	}
	switch {
	case errors.Is(err, errNotBound):
		o.Copy, o.Message, o.Waits = driver.CopyEmpty, err.Error(), "is waiting, because "+err.Error()
	case err != nil:
		return o, err
	case m.Mode == modeClosed, m.Mode == modePrimary && m.Reopening:
		o.State = driver.StateClosed
	case m.Mode == modePrimary:
		if o.Role, o.State = driver.RolePrimary, driver.StateRunning; unfenced {
			o.Acknowledges, o.Streaming, o.CaughtUp = r.volumes.Peers, r.volumes.Peers, r.volumes.Peers
		}
	case !m.Settled:
		o.Synchronized = m.Mode == modeReplica // a failover can interrupt Resync, and Promote then unmounts the volumes
		o.Waits = "is waiting for its pods to stop and its nodes to unmount the shared volumes"
	case m.Mode == modeFenced:
		o.State = driver.StateFenced
	default:
		o.Role, o.State, o.Synchronized, o.LagSeconds = driver.RoleReplica, driver.StateStreaming, true, new(int64)
		r.volumes.claims.ObserveDetached(ctx, &o)
	}
	return o, nil
}

// observeFence adds the NetworkFence's state, and reports whether the peer certainly has access as far as this cluster controls it.
func (r *sharedReplica) observeFence(ctx context.Context, o *driver.Observation) (unfenced bool, _ error) {
	fence, err := r.volumes.fence(ctx)
	if fence == nil && !apierrors.IsNotFound(err) {
		return false, err
	}
	o.FenceCIDRs = checkedCIDRs(fence)
	check := driver.Check{Name: "NetworkFence"}
	switch {
	case fence == nil:
	case raised(fence) || confirmed(fence):
		o.FencedPeers = r.volumes.Peers
		check.Problem = fmt.Sprintf("NetworkFence %s blocks the other cluster's storage access until its holders (%s) have released it",
			fence.GetName(), strings.Join(holdersOf(fence), ", "))
	case fenceStatus(fence, "result") != "Succeeded":
		check.Problem = fmt.Sprintf("the csi-addons controller has not applied NetworkFence %s, and reports %q. Check its class and the controller's log",
			fence.GetName(), fenceStatus(fence, "message"))
	default:
		unfenced = true
	}
	if err != nil {
		check.Problem = err.Error()
	}
	o.Checks, o.Message = append(o.Checks, check), check.Problem
	return unfenced, nil
}

// volumeID is a digest of the claims' volume handles. It reveals a claim that was provisioned instead of bound to the shared volume.
func (r *sharedReplica) volumeID(ctx context.Context) (string, error) {
	core := r.volumes.cluster.Core
	list, err := core.PersistentVolumeClaims(r.volumes.Namespace).List(ctx, metav1.ListOptions{})
	if err != nil {
		return "", fmt.Errorf("cannot list the PersistentVolumeClaims: %w", err)
	}
	var handles []byte
	for _, name := range r.volumes.claims.Names {
		i := slices.IndexFunc(list.Items, func(c corev1.PersistentVolumeClaim) bool {
			return c.Name == name && c.Status.Phase == corev1.ClaimBound
		})
		if i < 0 {
			return "", fmt.Errorf("PersistentVolumeClaim %s %w", name, errNotBound)
		}
		handle, cached := r.handles.Get(list.Items[i].UID)
		if !cached {
			volume, err := core.PersistentVolumes().Get(ctx, list.Items[i].Spec.VolumeName, metav1.GetOptions{})
			if err != nil {
				return "", fmt.Errorf("cannot read the volume of PersistentVolumeClaim %s: %w", name, err)
			}
			if volume.Spec.CSI == nil {
				return "", fmt.Errorf("PersistentVolumeClaim %s %w", name, errNotBound)
			}
			handle = volume.Spec.CSI.VolumeHandle
			r.handles.Add(list.Items[i].UID, handle)
		}
		handles = fmt.Appendln(handles, handle)
	}
	return fmt.Sprintf("%.10x", sha256.Sum256(handles)), nil
}
