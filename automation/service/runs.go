package service

import (
	"cmp"
	"context"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/protobuf/proto"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/watch"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/hub/api/v1alpha1"
	hubv1 "tripod.dev/tripod/proto/hub/v1"
)

// longestWait of WaitRun leaves time for the answer within Deadline.
const longestWait = 20 * time.Second

func (r *recovery) ListRuns(ctx context.Context, asked *hubv1.ListRunsRequest) (*hubv1.ListRunsResponse, error) {
	var options []client.ListOption
	if namespace := asked.GetNamespace(); namespace != "" {
		options = append(options, client.MatchingFields{v1alpha1.FieldRunNamespace: namespace})
	}
	return page(asked.GetPageSize(), func(limit int64) (*hubv1.ListRunsResponse, error) {
		var list v1alpha1.RecoveryRunList
		err := r.list(ctx, asked, limit, &list, options...)
		return &hubv1.ListRunsResponse{Runs: each(list.Items, asked.GetView(), showRun), NextPageToken: list.Continue}, err
	})
}

func (r *recovery) GetRun(ctx context.Context, asked *hubv1.GetRunRequest) (*hubv1.Run, error) {
	run, err := r.run(ctx, asked.GetName(), "")
	return showRun(run, asked.GetView()), err
}

func (r *recovery) WatchRun(asked *hubv1.WatchRunRequest, stream hubv1.Recovery_WatchRunServer) error {
	var last *hubv1.Run
	return r.followRun(stream.Context(), asked.GetName(), asked.GetUid(), func(run *v1alpha1.RecoveryRun) error {
		event := &hubv1.WatchRunResponse{Run: showRun(run, asked.GetView())}
		if proto.Equal(last, event.Run) {
			return nil
		}
		for i, step := range event.Run.GetSteps() { // steps are only ever appended
			if i >= len(last.GetSteps()) || !proto.Equal(step, last.GetSteps()[i]) {
				event.ChangedSteps = append(event.ChangedSteps, step)
			}
		}
		last = event.Run
		return stream.Send(event)
	})
}

func (r *recovery) WaitRun(ctx context.Context, asked *hubv1.WaitRunRequest) (*hubv1.Run, error) {
	run, err := r.run(ctx, asked.GetName(), "")
	if err == nil {
		run, err = r.await(ctx, run, min(cmp.Or(asked.GetTimeout().AsDuration(), longestWait), longestWait), func(now *v1alpha1.RecoveryRun) bool {
			return now.WaitsForPerson() || now.SafeToPowerOff()
		})
	}
	return showRun(run, hubv1.View_BASIC), err
}

// run reads the run of a name; with a UID, only that one.
func (c Config) run(ctx context.Context, name, uid string) (*v1alpha1.RecoveryRun, error) {
	run := &v1alpha1.RecoveryRun{}
	err := c.get(ctx, runs, "name", name, run)
	if err == nil && uid != "" && uid != string(run.UID) {
		err = deleted(run)
	}
	return run, err
}

func deleted(run *v1alpha1.RecoveryRun) error {
	return Failure(codes.NotFound, "", "the run %s was deleted, and a new run has since been created with the same name; "+
		"`tripodctl runs` lists the current runs",
		run.Name)
}

// followRun shows a run as it is and after each change, until the run has ended.
func (c Config) followRun(ctx context.Context, name, uid string, see func(*v1alpha1.RecoveryRun) error) error {
	pass := func(change hubv1.Change, object runtime.Object) error {
		run := object.(*v1alpha1.RecoveryRun)
		if uid = cmp.Or(uid, string(run.UID)); change == hubv1.Change_DELETED || uid != string(run.UID) {
			return deleted(run)
		}
		if err := see(run); err != nil || !run.Status.Phase.Finished() {
			return err
		}
		return errEnough
	}
	return follow(ctx, func() (watch.Interface, error) {
		// A watch says nothing of a run that was deleted before it began.
		run, err := c.run(ctx, name, uid)
		if err == nil {
			err = pass(hubv1.Change_ADDED, run)
		}
		if err != nil {
			return nil, err
		}
		return c.Objects.Watch(ctx, &v1alpha1.RecoveryRunList{}, client.MatchingFields{"metadata.name": run.Name})
	}, pass)
}

// await returns a run when it has ended or reached is true of it, or as it was last seen.
func (c Config) await(ctx context.Context, run *v1alpha1.RecoveryRun, limit time.Duration,
	reached func(*v1alpha1.RecoveryRun) bool) (*v1alpha1.RecoveryRun, error) {
	waiting, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	err := c.followRun(waiting, named(runs, run.Name), string(run.UID), func(now *v1alpha1.RecoveryRun) error {
		if run = now; reached(now) {
			return errEnough
		}
		return nil
	})
	if waiting.Err() != nil {
		err = ctx.Err()
	}
	return run, err
}
