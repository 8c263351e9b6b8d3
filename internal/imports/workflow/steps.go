package workflow

import (
	"context"
	"fmt"
	"strings"
	"time"

	"tripod.dev/tripod/internal/retry"
)

// StepTimeout limits a step that must not hang while the source's clients wait.
const StepTimeout = 20 * time.Second

// Step is a database's part of a command. The command may be killed during any step, and then repeated.
type Step = func(context.Context) error

// Import is one command's access to the import of a database.
type Import struct {
	Database string
	// Phase and Pause point into the import's record. The phase is empty if there is no import.
	Phase *Phase
	Pause *time.Duration
	// Save stores the record with a phase. It returns when the target's synchronous standbys have it.
	Save func(context.Context, Phase) error
	// ConnectSource also rolls back an interrupted cutover, unless the command is a dry run.
	ConnectSource Step
	// ReopenStatement is the SQL that lets a closed source accept writes again.
	ReopenStatement string
	Printf          func(format string, values ...any)
}

func (i Import) describe(steps string) {
	i.Printf("%s\nNothing was changed: add --yes to perform these steps.", steps)
}

// InOrder runs steps until one fails.
func InOrder(ctx context.Context, steps ...Step) error {
	for _, step := range steps {
		if err := step(ctx); err != nil {
			return err
		}
	}
	return nil
}

// Poll is retry.Poll with an error that names the goal if ctx ends.
func Poll(ctx context.Context, interval time.Duration, goal string, check func() (bool, error)) error {
	err := retry.Poll(ctx, interval, check)
	if err != nil && ctx.Err() != nil {
		return fmt.Errorf("the command stopped waiting until %s: %w", goal, context.Cause(ctx))
	}
	return err
}

// Refusal is nil if there are no problems.
func Refusal(summary string, problems []string) error {
	if len(problems) == 0 {
		return nil
	}
	return fmt.Errorf("%s:\n  - %s", summary, strings.Join(problems, "\n  - "))
}

// AwaitLowLag avoids a pause that would probably exceed its limit.
func AwaitLowLag(ctx context.Context, maxPause time.Duration, catchUp func(context.Context) error) error {
	var lag time.Duration
	for range 5 {
		began := time.Now()
		if err := catchUp(ctx); err != nil {
			return err
		}
		if lag = time.Since(began); lag < maxPause/2 {
			return nil
		}
	}
	return fmt.Errorf("the cutover has not started, because the Dataset is %v behind the source. Reduce the write load, or raise --max-pause",
		lag.Round(time.Millisecond))
}
