package process

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"sync"
	"syscall"
)

// Pipe runs two tools to their ends, the output of one as the input of the other. When ctx ends
// they are killed. The error holds the ends of their standard errors.
func (s *Supervisor) Pipe(ctx context.Context, from, into Spec) error {
	r, w, err := os.Pipe()
	if err != nil {
		return err
	}
	from.Files[1], into.Files[0] = w, r
	var sending sync.WaitGroup
	var sent error
	sending.Go(func() { sent = s.runWith(ctx, from, w) })
	received := s.runWith(ctx, into, r)
	sending.Wait()
	return errors.Join(sent, received)
}

// runWith closes its end of a pipe once the tool has it, so that the other tool notices this one's end.
func (s *Supervisor) runWith(ctx context.Context, spec Spec, end *os.File) error {
	errs, errW, err := os.Pipe()
	if err != nil {
		return errors.Join(err, end.Close())
	}
	defer errs.Close()
	spec.Files[2] = errW
	p, err := s.Start(ctx, spec)
	end.Close()
	errW.Close()
	if err != nil {
		return err
	}
	return p.await(ctx, spec, errs)
}

func (p *Process) await(ctx context.Context, spec Spec, errs *os.File) error {
	defer context.AfterFunc(ctx, func() { p.Signal(syscall.SIGKILL) })()
	var stderr bytes.Buffer
	readErrors(errs, &stderr, spec.Progress)
	<-p.Done()
	if err := p.Err(); err != nil {
		return fmt.Errorf("%s: %w: %s", spec.Path, err, tail(stderr.String()))
	}
	return nil
}
