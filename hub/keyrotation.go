package hub

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"time"

	"go.etcd.io/etcd/api/v3/mvccpb"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"tripod.dev/tripod/hub/encryption"
	"tripod.dev/tripod/hub/identity"
	hubstore "tripod.dev/tripod/hub/store"
)

// This file replaces the key with which the hub encrypts its objects at rest.

// registryPrefix is where the API server keeps everything.
const registryPrefix = "/registry/"

// rewrites is how often what a writer was still writing with the old key is looked
// for and written again.
const rewrites = 3

// settle is how long something that was encrypted before a member had a new ring may
// still be on its way into the store: the store gives up a proposal before that.
const settle = 10 * time.Second

// keyRotation replaces the key that encrypts what the API servers keep. Every step is
// on every member before the next begins, and a rotation that was cut short is
// begun again where it was, by whoever leads then; see encryption.Ring.Rotation.
type keyRotation struct {
	// Member is this member's name. ConfigFile is the operator's own EncryptionConfiguration, or empty.
	Member, ConfigFile string
	Store              *hubstore.Store
	Identity           *identity.Identity
	Box                *encryption.Box
	// RewriteAll writes every object again. RewrapFiles encrypts the keys of this member's files again.
	RewriteAll, RewrapFiles func(context.Context) error
	Log                     *slog.Logger

	acting sync.Mutex
}

// Set implements rpc.Encryption.
func (r *keyRotation) Set(configuration []byte) error {
	if err := r.ownKeys(); err != nil {
		return err
	}
	ring, err := encryption.ParseRing(configuration)
	if err != nil {
		return status.Error(codes.InvalidArgument, err.Error())
	}
	if err := errors.Join(r.Identity.SetEncryption(configuration), r.Box.Reload(), r.RewrapFiles(context.Background())); err != nil {
		return status.Error(codes.Internal, err.Error())
	}
	r.Log.Info("this hub member activated a new set of encryption keys", "keys", ring.Names())
	return nil
}

// ownKeys refuses what an operator's own configuration decides.
func (r *keyRotation) ownKeys() error {
	if r.ConfigFile == "" {
		return nil
	}
	return status.Errorf(codes.FailedPrecondition,
		"hub member %s uses your own encryption configuration, %s. Rotate the key in that file on all hub members, as for a Kubernetes API server",
		r.Member, r.ConfigFile)
}

// Rotate implements rpc.Encryption.
func (r *keyRotation) Rotate(ctx context.Context, give func(context.Context, string, []byte) error) (string, error) {
	if !r.acting.TryLock() {
		return "", status.Error(codes.FailedPrecondition, "a rotation of the encryption key is already in progress. Wait for it to finish")
	}
	defer r.acting.Unlock()
	if err := r.ownKeys(); err != nil {
		return "", err
	}
	ring, err := encryption.ParseRing(r.Identity.Encryption())
	if err != nil {
		return "", status.Error(codes.FailedPrecondition, err.Error())
	}
	known, used, alone, err := ring.Rotation(time.Now())
	if err != nil {
		return "", status.Error(codes.Internal, err.Error())
	}
	for _, step := range []encryption.Ring{known, used} {
		if err := r.everywhere(ctx, step, give); err != nil {
			return "", err
		}
	}
	count, err := r.rewrite(ctx, alone[0].Name, time.After(settle))
	if err != nil {
		return "", status.Errorf(codes.Unavailable, "%v. The old keys are kept, and it is safe to run the command again", err)
	}
	// What is superseded is still encrypted with the old key, and nobody may read it
	// when that is forgotten.
	if _, err := r.Store.Maintenance().Compact(ctx, 0); err != nil {
		return "", status.Errorf(codes.Unavailable, "%v. The old keys are kept, and it is safe to run the command again", err)
	}
	if err := r.everywhere(ctx, alone, give); err != nil {
		return "", err
	}
	return fmt.Sprintf("the new key %s now encrypts %d objects, and the old keys were discarded. "+
		"Save a new copy of the pki directory with the next backup. Keep the old copy, because older backups need its keys", alone[0].Name, count), nil
}

// everywhere returns when all members have the ring in force.
func (r *keyRotation) everywhere(ctx context.Context, ring encryption.Ring, give func(context.Context, string, []byte) error) error {
	text, err := ring.Text()
	if err != nil {
		return status.Error(codes.Internal, err.Error())
	}
	membership := r.Store.Membership()
	for _, info := range membership.List() {
		if info.Name == membership.Self() {
			err = r.Set(text)
		} else {
			err = give(ctx, info.Name, text)
		}
		if err != nil {
			return status.Errorf(codes.FailedPrecondition,
				"hub member %s did not receive the encryption keys (%s). Fix that member and run the command again",
				info.Name, status.Convert(err).Message())
		}
	}
	return nil
}

// rewrite has everything written again until nothing is left that needs another key
// than name, and nothing can come any more, which settled says. It returns how many
// objects are encrypted.
func (r *keyRotation) rewrite(ctx context.Context, name string, settled <-chan time.Time) (count int, err error) {
	for i := range rewrites {
		if err := r.RewriteAll(ctx); err != nil {
			return 0, err
		}
		if i == 0 {
			select {
			case <-settled:
			case <-ctx.Done():
				return 0, ctx.Err()
			}
		}
		if err := r.Store.Linearize(ctx); err != nil {
			return 0, err
		}
		var left []string
		count = 0
		if err := r.Store.Each(ctx, registryPrefix, func(kv mvccpb.KeyValue) error {
			switch encryption.KeyOf(kv.Value) {
			case name:
				count++
			case "":
			default:
				left = append(left, string(kv.Key))
			}
			return nil
		}); err != nil {
			return 0, err
		}
		if len(left) == 0 {
			return count, nil
		}
		err = fmt.Errorf("%d objects are still encrypted with an older key, including %s. Delete them, or fix what prevents updates to them",
			len(left), strings.Join(left[:min(len(left), 5)], ", "))
	}
	return 0, err
}
