// Package procedure is what tripodctl's commands of several steps share. Such a command reads what is
// there, says its steps, and carries them out when asked. Every step may be repeated, so an
// interrupted command is entered again.
package procedure

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"k8s.io/apimachinery/pkg/util/wait"
	clientretry "k8s.io/client-go/util/retry"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/internal/retry"
)

// Steps are the changes of one procedure, in their order.
type Steps struct {
	steps []step
	// notes say what stays, and what the user does next.
	notes []string
}

type step struct {
	says string
	do   func(context.Context) error
}

// Add appends a step.
func (s *Steps) Add(do func(context.Context) error, format string, values ...any) {
	s.steps = append(s.steps, step{fmt.Sprintf(format, values...), do})
}

// AddFirst puts a step before the others.
func (s *Steps) AddFirst(says string, do func(context.Context) error) {
	s.steps = append([]step{{says, do}}, s.steps...)
}

// Empty is true when there is nothing to do.
func (s *Steps) Empty() bool { return len(s.steps) == 0 }

// Note appends a line for after the steps.
func (s *Steps) Note(format string, values ...any) {
	s.notes = append(s.notes, fmt.Sprintf(format, values...))
}

// Print says what Run would do.
func (s *Steps) Print(out io.Writer) {
	for i := range s.steps {
		s.printStep(out, i)
	}
	s.printNotes(out)
	if len(s.steps) > 0 {
		fmt.Fprintln(out, "Nothing was changed: add --yes to perform these steps.")
	}
}

// Run says each step as it begins, and gives it limit.
func (s *Steps) Run(ctx context.Context, out io.Writer, limit time.Duration) error {
	for i, step := range s.steps {
		s.printStep(out, i)
		bounded, cancel := context.WithTimeout(ctx, limit)
		err := step.do(bounded)
		cancel()
		if err != nil {
			return fmt.Errorf("step %d failed: %w. Run the same command again to resume from this step", i+1, err)
		}
	}
	s.printNotes(out)
	return nil
}

func (s *Steps) printStep(out io.Writer, i int) {
	fmt.Fprintf(out, "%d/%d %s\n", i+1, len(s.steps), s.steps[i].says)
}

func (s *Steps) printNotes(out io.Writer) {
	for _, note := range s.notes {
		fmt.Fprintln(out, note)
	}
}

// Edit patches an object as it is now.
func Edit(ctx context.Context, api client.Client, object client.Object, change func() error) error {
	return clientretry.RetryOnConflict(wait.Backoff{Steps: 20, Duration: 50 * time.Millisecond, Jitter: 1}, func() error {
		if err := api.Get(ctx, client.ObjectKeyFromObject(object), object); err != nil {
			return err
		}
		patch := client.MergeFromWithOptions(object.DeepCopyObject().(client.Object), client.MergeFromWithOptimisticLock{})
		if err := change(); err != nil {
			return err
		}
		return api.Patch(ctx, object, explicitWeights{patch})
	})
}

// Await polls until met is true. It retries after an error of met, and reports the last one if ctx ends.
func Await(ctx context.Context, what string, met func() (bool, error)) error {
	var last error
	err := retry.Poll(ctx, 250*time.Millisecond, func() (done bool, _ error) {
		done, last = met()
		return done && last == nil, nil
	})
	if err != nil {
		return &waitError{goal: what, last: last, cause: err}
	}
	return nil
}

// waitError reports that the context ended before Await reached its goal.
type waitError struct {
	goal  string
	last  error // The last check returned this error, which may be nil.
	cause error // The context ended with this error.
}

func (e *waitError) Error() string {
	text := "the command timed out waiting until " + e.goal
	if errors.Is(e.cause, context.Canceled) {
		text = "the command was interrupted while waiting until " + e.goal
	}
	if e.last != nil {
		text += ". Last error: " + e.last.Error()
	}
	return text
}

func (e *waitError) Unwrap() error { return errors.Join(e.last, e.cause) }

// AwaitObject reads an object until met is true.
func AwaitObject(ctx context.Context, api client.Client, object client.Object, what string, met func() bool) error {
	key := client.ObjectKeyFromObject(object)
	return Await(ctx, what, func() (bool, error) {
		err := api.Get(ctx, key, object)
		return err == nil && met(), err
	})
}

// DeleteAndAwait returns when the objects are gone. It waits after the last deletion: Endpoints,
// for one, come back while their Service is there.
func DeleteAndAwait[T client.Object](ctx context.Context, api client.Client, objects ...T) error {
	for _, o := range objects {
		if err := api.Delete(ctx, o); client.IgnoreNotFound(err) != nil {
			return err
		}
	}
	for _, o := range objects {
		if err := Await(ctx, "object "+o.GetName()+" is deleted (check its finalizers)", func() (bool, error) {
			err := api.Get(ctx, client.ObjectKeyFromObject(o), o)
			return err != nil, client.IgnoreNotFound(err)
		}); err != nil {
			return err
		}
	}
	return nil
}
