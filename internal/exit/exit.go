// Package exit defines the exit codes of tripodctl, and the errors that select them.
package exit

import "errors"

// Scripts depend on the exit codes.
const (
	CodeFailed     = 1 // the command could not do what was asked
	CodeNotReady   = 2 // the command worked, and its report shows a problem
	CodeNeedsUser  = 3 // the run waits for a user
	CodeUnknown    = 4 // the run may continue, or may have ended
	CodeNotServing = 5 // the application has moved, and does not serve
)

// ErrNotReady ends the program with exit code 2 after the report was printed.
var ErrNotReady = errors.New("not ready")

// These errors end the program with exit codes 3 and 4.
var ErrNeedsUser, ErrUnknown = errors.New("is waiting for an operator"), errors.New("cannot determine")

// ErrNotServing ends the program with exit code 5.
var ErrNotServing = errors.New("an application does not serve")

// Code returns the exit code for a command's error.
func Code(err error) int {
	switch {
	case err == nil:
		return 0
	case errors.Is(err, ErrNotReady):
		return CodeNotReady
	case errors.Is(err, ErrNeedsUser):
		return CodeNeedsUser
	case errors.Is(err, ErrUnknown):
		return CodeUnknown
	case errors.Is(err, ErrNotServing):
		return CodeNotServing
	}
	return CodeFailed
}
