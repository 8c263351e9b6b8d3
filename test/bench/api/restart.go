package api

import (
	"errors"
	"os/exec"
	"syscall"
)

// Halt ends the server's processes in order, the last one first. again starts the first count of them anew.
func (s *Server) Halt() (again func(count int) error, err error) {
	halted := s.processes
	for len(s.processes) > 0 {
		last := len(s.processes) - 1
		if err := s.processes[last].Process.Signal(syscall.SIGTERM); err != nil {
			return nil, err
		}
		<-s.ended //nolint:errcheck // it was told to end
		s.processes = s.processes[:last:last]
	}
	return func(count int) (err error) {
		for _, p := range halted[:count] {
			err = errors.Join(err, s.rerun(p))
		}
		return err
	}, nil
}

func (s *Server) rerun(p *exec.Cmd) error { return s.Run(p.Dir, p.Path, p.Args[1:]...) }
