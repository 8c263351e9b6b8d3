package workflow

import (
	"context"
	"errors"
	"fmt"
	"time"

	"tripod.dev/tripod/internal/exit"
	"tripod.dev/tripod/internal/retry"
)

// Cutover moves the writes from the source to the target. A database supplies the steps, and Run decides their order.
type Cutover struct {
	Import
	Options CutoverOptions
	// Description says what the cutover would do.
	Description string

	// Check changes nothing, except that it rolls back an interrupted cutover.
	Check Step
	// Prepare does all that is possible before the pause.
	Prepare Step
	// CloseSource stops the source's writes, and returns when the target has them all.
	CloseSource Step
	// OpenTarget stores the phase CleaningUp no later than it lets the target accept writes.
	OpenTarget Step
	// ConfirmTarget finishes an OpenTarget whose phase is stored, but whose session was lost.
	ConfirmTarget Step
	// ReopenSource undoes CloseSource, and stores the phase Following. It is called only if OpenTarget was not.
	ReopenSource Step
	// Reload replaces all sessions with one to the target's current primary, and reads the record again.
	Reload Step
	// CleanUp removes the replication objects.
	CleanUp Step
	// Completion tells the user what remains to be done.
	Completion Step
}

// Run performs or resumes the cutover. After an error, exactly one database accepts writes, unless the error is
// exit.ErrUnknown or the command could not resolve an earlier cutover.
func (c Cutover) Run(ctx context.Context) error {
	switch phase := *c.Phase; {
	case phase == "":
		return ErrNoImport
	case phase == Completed:
		c.Printf("The cutover of database %q has already completed.", c.Database)
		return nil
	case phase == CleaningUp && !c.Options.DryRun:
		return InOrder(ctx, c.ConfirmTarget, c.complete)
	case phase != Following && (phase != CuttingOver || c.Options.DryRun):
		return errors.New(Unfinished(phase))
	}
	if err := c.Check(ctx); err != nil {
		return err
	}
	if c.Options.DryRun {
		c.describe(c.Description)
		return nil
	}
	return InOrder(ctx, c.Prepare, c.switchWrites, c.complete)
}

// switchWrites contains the whole pause. It returns nil if the target is open.
func (c Cutover) switchWrites(ctx context.Context) error {
	if err := c.Save(ctx, CuttingOver); err != nil {
		return err
	}
	c.Printf("Closing the source. If this command is killed, repeat it to end the pause.")
	began := time.Now()
	limited, cancel := context.WithTimeoutCause(ctx, c.Options.MaxPause, fmt.Errorf("the pause reached --max-pause (%v)", c.Options.MaxPause))
	defer cancel()
	err := c.CloseSource(limited)

	// An interrupt must not leave both databases closed.
	final, cancel := context.WithTimeout(context.WithoutCancel(ctx), StepTimeout)
	defer cancel()
	if err == nil {
		err = c.OpenTarget(final)
	} else if c.ReopenSource(final) == nil {
		return fmt.Errorf("the cutover was rolled back: %w", err)
	}
	if err != nil {
		if err := c.resolve(context.WithoutCancel(ctx), err); err != nil {
			return err
		}
	}
	*c.Pause = time.Since(began).Round(time.Millisecond)
	c.Printf("The Dataset accepts writes after a pause of %v. Point the clients at it.", *c.Pause)
	return nil
}

// resolve reconnects, possibly to new primaries, and lets the stored phase decide which database opens. It returns nil for the target.
func (c Cutover) resolve(ctx context.Context, cause error) error {
	c.Printf("Reconnecting, because %v.", cause)
	ctx, cancel := context.WithTimeout(ctx, c.Options.RecoveryTimeout)
	defer cancel()
	var last error
	if retry.Until(ctx, 250*time.Millisecond, func() error { last = c.reconnect(ctx); return last }) != nil {
		return fmt.Errorf("%w the outcome of the cutover, and both databases may be closed: %w. Repeat the command. "+
			"If the Dataset is permanently lost, run this on the source: %s", exit.ErrUnknown, last, c.ReopenStatement)
	}
	if !c.Phase.TargetIsOpen() {
		return fmt.Errorf("the cutover was rolled back: %w", cause)
	}
	return nil
}

func (c Cutover) reconnect(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, StepTimeout)
	defer cancel()
	if err := c.Reload(ctx); err != nil {
		return err
	}
	switch *c.Phase {
	case "":
		return ErrNoImport
	case Completed:
		return nil
	case CleaningUp:
		return c.ConfirmTarget(ctx)
	}
	return c.ConnectSource(ctx)
}

func (c Cutover) complete(ctx context.Context) error {
	if *c.Phase == Completed { // Another command has finished while this one was reconnecting.
		return nil
	}
	err := c.CleanUp(ctx)
	if err == nil {
		err = c.Save(ctx, Completed)
	}
	if err != nil {
		return fmt.Errorf("the Dataset accepts writes, but the cleanup failed: %w. Repeat the command, because the source may retain logs until then", err)
	}
	return c.Completion(ctx)
}
