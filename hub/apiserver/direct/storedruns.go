package direct

import (
	"bytes"
	"context"
	"fmt"
	"path"
	"slices"
	"sync/atomic"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/util/validation"
	"k8s.io/apiserver/pkg/endpoints/request"
	"k8s.io/apiserver/pkg/storage"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

const (
	// runsPage is how many runs are read at a time.
	runsPage = 500
	// readingLasts is how long one request is judged by one reading of the runs. The
	// deletion of a collection asks once for each object.
	readingLasts = time.Second
)

// StoredRuns reads for admission, below the handlers. Each answer holds every write that
// was acknowledged before the request began, through whichever member. Nothing is watched,
// so the engine's journals cost the other members nothing.
//
// It is safe for use by several goroutines.
type StoredRuns struct {
	// Feeds is set before the server serves.
	Feeds *Feeds
	last  atomic.Pointer[runsReading]
}

// runsReading is the unfinished runs as one request found them.
type runsReading struct {
	request *request.RequestInfo
	at      time.Time
	runs    []*v1alpha1.RecoveryRun
}

// Unfinished returns the runs that have not ended, oldest first. The caller changes none.
func (s *StoredRuns) Unfinished(ctx context.Context) ([]*v1alpha1.RecoveryRun, error) {
	asking, known := request.RequestInfoFrom(ctx)
	if last := s.last.Load(); known && last != nil && last.request == asking && time.Since(last.at) < readingLasts {
		return last.runs, nil
	}
	stored, err := s.runs()
	if err != nil {
		return nil, err
	}
	var runs []*v1alpha1.RecoveryRun
	for options := (metav1.ListOptions{Limit: runsPage}); ; {
		list, err := stored.ListWithContext(ctx, options)
		if err != nil {
			return nil, fmt.Errorf("cannot list the runs: %w", err)
		}
		page := list.(*v1alpha1.RecoveryRunList)
		for i := range page.Items {
			if !page.Items[i].Status.Phase.Finished() {
				runs = append(runs, new(page.Items[i]))
			}
		}
		if options.Continue = page.Continue; options.Continue == "" {
			break
		}
	}
	slices.SortStableFunc(runs, func(a, b *v1alpha1.RecoveryRun) int { return a.CreationTimestamp.Compare(b.CreationTimestamp.Time) })
	s.last.Store(&runsReading{asking, time.Now(), runs})
	return runs, nil
}

// Named returns the run of a name, or nil. A finished run has nothing but its phase.
func (s *StoredRuns) Named(ctx context.Context, name string) (*v1alpha1.RecoveryRun, error) {
	stored, err := s.runs()
	if err != nil {
		return nil, err
	}
	run := &v1alpha1.RecoveryRun{}
	switch err := stored.store.Get(ctx, path.Join(stored.prefix, name), storage.GetOptions{}, run); {
	case storage.IsNotFound(err):
		return nil, nil
	case err != nil:
		return nil, fmt.Errorf("cannot read run %s: %w", name, err)
	}
	return run, nil
}

// Changed is true when an unfinished run has changed something, by its journal or by a
// Dataset, which may be one write ahead of the journal.
func (s *StoredRuns) Changed(ctx context.Context, run *v1alpha1.RecoveryRun) (bool, error) {
	namespace := run.Spec.Application.Namespace
	if run.Changed() || len(validation.IsDNS1123Label(namespace)) > 0 {
		return run.Changed(), nil
	}
	list, err := s.Feeds.List(ctx, &v1alpha1.Dataset{}, namespace)
	if err != nil {
		return false, fmt.Errorf("cannot list the datasets of namespace %s: %w", namespace, err)
	}
	return slices.ContainsFunc(list.(*v1alpha1.DatasetList).Items, func(d v1alpha1.Dataset) bool { return d.Status.Run == run.Name }), nil
}

func (s *StoredRuns) runs() (feed, error) {
	one := func() runtime.Object { return &v1alpha1.RecoveryRun{} }
	return s.Feeds.feed(feedKey{v1alpha1.Resource("recoveryruns"), keptUnfinished}, unfinishedCodec{typedCodec{fresh: one}}, one,
		func() runtime.Object { return &v1alpha1.RecoveryRunList{} })
}

// unfinishedCodec decodes of a finished run the phase alone.
type unfinishedCodec struct{ typedCodec }

// Decode implements runtime.Decoder. A search stands in for parsing: the status is the last
// field of a stored run and its own phase precedes those of slotMoves, which are never Completed or
// Aborted. Quotes within strings are escaped.
func (c unfinishedCodec) Decode(data []byte, kind *schema.GroupVersionKind, into runtime.Object) (runtime.Object, *schema.GroupVersionKind, error) {
	_, status, _ := bytes.Cut(data, []byte(`"status":{`))
	_, rest, _ := bytes.Cut(status, []byte(`"phase":"`))
	phase, _, _ := bytes.Cut(rest, []byte(`"`))
	if run, ok := into.(*v1alpha1.RecoveryRun); ok && v1alpha1.RunPhase(phase).Finished() {
		run.Status.Phase = v1alpha1.RunPhase(phase)
		return run, &schema.GroupVersionKind{}, nil
	}
	return c.typedCodec.Decode(data, kind, into)
}
