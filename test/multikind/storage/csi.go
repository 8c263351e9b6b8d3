package storage

import (
	"context"
	"errors"
	"os"
	"path/filepath"

	"github.com/container-storage-interface/spec/lib/go/csi"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/timestamppb"
	registration "k8s.io/kubelet/pkg/apis/pluginregistration/v1"
)

// DriverName is the CSI driver's.
const DriverName = "btrfs.lab.tripod.dev"

// RegisterCSI serves the pool to the sidecars and to the kubelet of node. The server
// listens at socket, in the folder where the kubelet looks for plugins.
func RegisterCSI(server *grpc.Server, pool *Pool, node, socket string) {
	csi.RegisterIdentityServer(server, &identity{})
	csi.RegisterControllerServer(server, pool.Controller())
	csi.RegisterNodeServer(server, &nodeService{pool: pool, name: node})
	registration.RegisterRegistrationServer(server, registrar{socket: socket})
}

type identity struct {
	csi.UnimplementedIdentityServer
}

// GetPluginInfo implements csi.IdentityServer.
func (*identity) GetPluginInfo(context.Context, *csi.GetPluginInfoRequest) (*csi.GetPluginInfoResponse, error) {
	return &csi.GetPluginInfoResponse{Name: DriverName, VendorVersion: "1"}, nil
}

// GetPluginCapabilities implements csi.IdentityServer.
func (*identity) GetPluginCapabilities(context.Context, *csi.GetPluginCapabilitiesRequest) (*csi.GetPluginCapabilitiesResponse, error) {
	service := &csi.PluginCapability_Service{Type: csi.PluginCapability_Service_CONTROLLER_SERVICE}
	return &csi.GetPluginCapabilitiesResponse{Capabilities: []*csi.PluginCapability{{Type: &csi.PluginCapability_Service_{Service: service}}}}, nil
}

// Probe implements csi.IdentityServer.
func (*identity) Probe(context.Context, *csi.ProbeRequest) (*csi.ProbeResponse, error) {
	return &csi.ProbeResponse{}, nil
}

// Controller makes and deletes the pool's volumes and snapshots. An id is the name that
// was asked for, and no size is enforced.
func (p *Pool) Controller() csi.ControllerServer { return &controller{pool: p} }

type controller struct {
	csi.UnimplementedControllerServer
	pool *Pool
}

// ControllerGetCapabilities implements csi.ControllerServer.
func (*controller) ControllerGetCapabilities(context.Context, *csi.ControllerGetCapabilitiesRequest) (*csi.ControllerGetCapabilitiesResponse, error) {
	response := &csi.ControllerGetCapabilitiesResponse{}
	for _, rpc := range []csi.ControllerServiceCapability_RPC_Type{
		csi.ControllerServiceCapability_RPC_CREATE_DELETE_VOLUME,
		csi.ControllerServiceCapability_RPC_CREATE_DELETE_SNAPSHOT,
		csi.ControllerServiceCapability_RPC_CLONE_VOLUME,
	} {
		response.Capabilities = append(response.Capabilities, &csi.ControllerServiceCapability{
			Type: &csi.ControllerServiceCapability_Rpc{Rpc: &csi.ControllerServiceCapability_RPC{Type: rpc}},
		})
	}
	return response, nil
}

// checkIDs refuses what is no plain file name.
func checkIDs(ids ...string) error {
	for _, id := range ids {
		if !filepath.IsLocal(id) || id == "." || id != filepath.Base(id) {
			return status.Errorf(codes.InvalidArgument, "%q is no id of this driver", id)
		}
	}
	return nil
}

// CreateVolume implements csi.ControllerServer.
func (c *controller) CreateVolume(ctx context.Context, r *csi.CreateVolumeRequest) (*csi.CreateVolumeResponse, error) {
	if err := checkIDs(r.GetName()); err != nil {
		return nil, err
	}
	c.pool.mu.Lock()
	defer c.pool.mu.Unlock()
	if path := c.pool.VolumePath(r.GetName()); !exists(path) {
		if err := c.fillLocked(ctx, path, r.GetVolumeContentSource()); err != nil {
			return nil, err
		}
	}
	if err := syncFilesystem(c.pool.root); err != nil {
		return nil, err
	}
	return &csi.CreateVolumeResponse{Volume: &csi.Volume{
		VolumeId: r.GetName(), CapacityBytes: r.GetCapacityRange().GetRequiredBytes(), ContentSource: r.GetVolumeContentSource(),
	}}, nil
}

func (c *controller) fillLocked(ctx context.Context, path string, source *csi.VolumeContentSource) error {
	if source == nil {
		if err := run(ctx, "btrfs", "subvolume", "create", path); err != nil {
			return err
		}
		return os.Chmod(path, 0o777)
	}
	id := source.GetSnapshot().GetSnapshotId()
	from := c.pool.snapshotPath(id)
	if source.GetVolume() != nil {
		id = source.GetVolume().GetVolumeId()
		from = c.pool.contentLocked(id)
	}
	if checkIDs(id) != nil || !exists(from) {
		return status.Errorf(codes.NotFound, "this center has no snapshot or volume %q", id)
	}
	return clone(ctx, from, path)
}

// DeleteVolume implements csi.ControllerServer.
func (c *controller) DeleteVolume(ctx context.Context, r *csi.DeleteVolumeRequest) (*csi.DeleteVolumeResponse, error) {
	if err := checkIDs(r.GetVolumeId()); err != nil {
		return nil, err
	}
	c.pool.mu.Lock()
	defer c.pool.mu.Unlock()
	if s, _ := c.pool.setOfLocked(r.GetVolumeId()); s != nil {
		return nil, status.Errorf(codes.FailedPrecondition, "volume %s is mirrored as %s: delete that object first", r.GetVolumeId(), s.Name)
	}
	return &csi.DeleteVolumeResponse{}, remove(ctx, c.pool.VolumePath(r.GetVolumeId()))
}

// CreateSnapshot implements csi.ControllerServer.
func (c *controller) CreateSnapshot(ctx context.Context, r *csi.CreateSnapshotRequest) (*csi.CreateSnapshotResponse, error) {
	if err := checkIDs(r.GetName(), r.GetSourceVolumeId()); err != nil {
		return nil, err
	}
	c.pool.mu.Lock()
	defer c.pool.mu.Unlock()
	switch path := c.pool.snapshotPath(r.GetName()); {
	case exists(path):
	case c.pool.isLUN(r.GetSourceVolumeId()):
		if err := c.pool.snapshotLUN(ctx, r.GetSourceVolumeId(), path); err != nil {
			return nil, err
		}
	default:
		from := c.pool.contentLocked(r.GetSourceVolumeId())
		if !exists(from) {
			return nil, status.Errorf(codes.NotFound, "this center has no volume %s", r.GetSourceVolumeId())
		}
		if err := snapshot(ctx, from, path); err != nil {
			return nil, err
		}
	}
	if err := syncFilesystem(c.pool.root); err != nil {
		return nil, err
	}
	return &csi.CreateSnapshotResponse{Snapshot: &csi.Snapshot{
		SnapshotId: r.GetName(), SourceVolumeId: r.GetSourceVolumeId(), CreationTime: timestamppb.Now(), ReadyToUse: true,
	}}, nil
}

// DeleteSnapshot implements csi.ControllerServer.
func (c *controller) DeleteSnapshot(ctx context.Context, r *csi.DeleteSnapshotRequest) (*csi.DeleteSnapshotResponse, error) {
	if err := checkIDs(r.GetSnapshotId()); err != nil {
		return nil, err
	}
	return &csi.DeleteSnapshotResponse{}, remove(ctx, c.pool.snapshotPath(r.GetSnapshotId()))
}

// registrar tells the kubelet of the driver.
type registrar struct {
	registration.UnimplementedRegistrationServer
	socket string
}

// GetInfo implements registration.RegistrationServer.
func (r registrar) GetInfo(context.Context, *registration.InfoRequest) (*registration.PluginInfo, error) {
	return &registration.PluginInfo{Type: registration.CSIPlugin, Name: DriverName, Endpoint: r.socket, SupportedVersions: []string{"1.0.0"}}, nil
}

// NotifyRegistrationStatus implements registration.RegistrationServer.
func (registrar) NotifyRegistrationStatus(_ context.Context, s *registration.RegistrationStatus) (*registration.RegistrationStatusResponse, error) {
	if !s.GetPluginRegistered() {
		return nil, errors.New(s.GetError())
	}
	return &registration.RegistrationStatusResponse{}, nil
}
