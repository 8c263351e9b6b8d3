package process

import (
	"context"
	"errors"
	"io"
	"os"
	"sync"
)

// Read runs a tool to its end while consume reads its standard output. If consume fails, the tool is killed.
func (s *Supervisor) Read(ctx context.Context, spec Spec, consume func(io.Reader) error) error {
	r, w, err := os.Pipe()
	if err != nil {
		return err
	}
	spec.Files[1] = w
	return s.runDuring(ctx, spec, w, func() error { return errors.Join(consume(r), r.Close()) })
}

// Write runs a tool to its end while produce writes its standard input. If produce fails, the tool is killed.
func (s *Supervisor) Write(ctx context.Context, spec Spec, produce func(io.Writer) error) error {
	r, w, err := os.Pipe()
	if err != nil {
		return err
	}
	spec.Files[0] = r
	return s.runDuring(ctx, spec, r, func() error { return errors.Join(produce(w), w.Close()) })
}

// runDuring runs a tool with one end of a pipe, while transfer uses the other end.
func (s *Supervisor) runDuring(ctx context.Context, spec Spec, end *os.File, transfer func() error) error {
	ctx, kill := context.WithCancel(ctx)
	defer kill()
	var tool sync.WaitGroup
	var exited error
	tool.Go(func() { exited = s.runWith(ctx, spec, end) })
	err := transfer()
	if err != nil {
		kill()
	}
	tool.Wait()
	return errors.Join(err, exited)
}
