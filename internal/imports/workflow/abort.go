package workflow

import (
	"context"
	"fmt"
)

// Abort removes an import from both servers, and deletes the imported data.
type Abort struct {
	Import
	Options AbortOptions
	// Description says what the abort would do, and SourceLeftovers what to do on a source that it has skipped.
	Description, SourceLeftovers string
	// Page is the page of the manual that says how to go back after a cutover.
	Page string
	// Remove undoes the import, and deletes its record last.
	Remove Step
}

// Run performs or resumes the abort. It is refused after a cutover.
func (a Abort) Run(ctx context.Context) error {
	switch {
	case *a.Phase == "":
		return ErrNoImport
	case a.Phase.TargetIsOpen():
		return fmt.Errorf("the import of database %q cannot be aborted, because the Dataset already accepts writes. See %s", a.Database, a.Page)
	case a.Options.DryRun:
		a.describe(a.Description)
		return nil
	case a.Options.SkipSource:
		a.Printf("Warning: if the source returns, %s. If its database is closed, run: %s", a.SourceLeftovers, a.ReopenStatement)
	default:
		if err := a.ConnectSource(ctx); err != nil {
			return fmt.Errorf("%w. If the source is permanently lost, pass --skip-source, which deletes the imported data nevertheless", err)
		}
	}
	if err := a.Save(ctx, Aborting); err != nil {
		return err
	}
	if err := a.Remove(ctx); err != nil {
		return err
	}
	a.Printf("The import of database %q is aborted.", a.Database)
	return nil
}
