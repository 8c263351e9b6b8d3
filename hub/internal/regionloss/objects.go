package regionloss

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"go.etcd.io/etcd/api/v3/mvccpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/kubernetes/scheme"

	"tripod.dev/tripod/hub/api/denial"
	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/hub/fleetstate"
	hubv1 "tripod.dev/tripod/proto/hub/v1"
)

// Objects are read from this member's own database, so they may be outdated.
type Objects struct {
	Clusters     []*v1alpha1.Cluster
	Applications []*v1alpha1.Application
	Datasets     []*v1alpha1.Dataset
	Policies     []*v1alpha1.BackupPolicy
}

// list decodes the stored objects of one of Tripod's kinds whose JSON contains a text.
func list[T any](ctx context.Context, c *Config, resource, containing string) (objects []*T, _ error) {
	stored, _, err := c.Store.Range(ctx, fleetstate.DefaultPrefix+resource+"/")
	if err != nil {
		return nil, err
	}
	for _, kv := range stored {
		text, err := c.Box.Decrypt(ctx, v1alpha1.Resource(resource), kv.Key, kv.Value)
		if err == nil && bytes.Contains(text, []byte(containing)) {
			objects = append(objects, new(T))
			err = json.Unmarshal(text, objects[len(objects)-1])
		}
		if err != nil {
			return nil, fmt.Errorf("cannot read %s: %w", kv.Key, err)
		}
	}
	return objects, nil
}

// evacuation returns the latest unfinished evacuation, or nil.
func (s *Service) evacuation(ctx context.Context) (latest *v1alpha1.RecoveryRun, _ error) {
	runs, err := list[v1alpha1.RecoveryRun](ctx, &s.config, "recoveryruns", string(v1alpha1.ActionEvacuate))
	for _, run := range runs {
		if run.Spec.Action == v1alpha1.ActionEvacuate && !run.Status.Phase.Finished() && (latest == nil || latest.CreationTimestamp.Before(&run.CreationTimestamp)) {
			latest = run
		}
	}
	return latest, err
}

// ListSavedObjects implements hubv1.RegionsServer.
func (s *Service) ListSavedObjects(_ *hubv1.ListSavedObjectsRequest, stream grpc.ServerStreamingServer[hubv1.SavedObject]) error {
	if err := s.authorizeUser(stream.Context(), "backup"); err != nil {
		return err
	}
	changed, err := s.config.Store.Incarnations().SavedChanges()
	if errors.Is(err, os.ErrNotExist) {
		return status.Errorf(codes.NotFound, "hub member %s has no saved objects. Select a member that has rejoined after a recovery with --hub",
			s.config.Store.Membership().Self())
	}
	for _, kv := range changed {
		path, isObject := strings.CutPrefix(string(kv.Key), "/registry/")
		if resource := resourceOf(path); isObject && !slices.Contains([]string{"events", "leases", "masterleases"}, resource.Resource) {
			if err := stream.Send(s.decode(stream.Context(), resource, kv)); err != nil {
				return err
			}
		}
	}
	return err
}

// resourceOf reads GROUP/RESOURCE/… or RESOURCE/….
func resourceOf(path string) schema.GroupResource {
	first, rest, _ := strings.Cut(path, "/")
	if !strings.Contains(first, ".") {
		return schema.GroupResource{Resource: first}
	}
	resource, _, _ := strings.Cut(rest, "/")
	return schema.GroupResource{Group: first, Resource: resource}
}

func (s *Service) decode(ctx context.Context, resource schema.GroupResource, kv mvccpb.KeyValue) *hubv1.SavedObject {
	text, err := s.config.Box.Decrypt(ctx, resource, kv.Key, kv.Value)
	if err == nil && !json.Valid(text) { // Kubernetes stores its own kinds as protobuf
		var object any
		if object, _, err = scheme.Codecs.UniversalDeserializer().Decode(text, nil, nil); err == nil {
			text, err = json.Marshal(object)
		}
	}
	if err != nil {
		return &hubv1.SavedObject{Key: string(kv.Key), Error: strings.ToValidUTF8(err.Error(), "?")}
	}
	return &hubv1.SavedObject{Key: string(kv.Key), Json: text}
}

// denied reads the deny list from the store, because the API server has no cache of it after a start without a quorum.
func (s *Service) denied(ctx context.Context, user string) (bool, error) {
	key := "/registry/secrets/" + denial.Namespace + "/" + denial.Name
	stored, _, err := s.config.Store.Range(ctx, key)
	if err != nil || len(stored) == 0 || string(stored[0].Key) != key {
		return false, err
	}
	var secret corev1.Secret
	err = json.Unmarshal(s.decode(ctx, corev1.Resource("secrets"), stored[0]).GetJson(), &secret)
	return denial.Parse(&secret).Denies(user, nil) != "", err
}
