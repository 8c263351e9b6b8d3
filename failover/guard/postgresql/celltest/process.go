package celltest

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"os/exec"
)

// serverLog passes whole lines on, as a guard does, and keeps the end of the log.
type serverLog struct {
	lines        io.Writer
	partial, end []byte
}

func (l *serverLog) Write(written []byte) (int, error) {
	l.end, l.partial = append(l.end, written...), append(l.partial, written...)
	l.end = l.end[max(0, len(l.end)-1500):]
	for {
		line, rest, whole := bytes.Cut(l.partial, []byte("\n"))
		if !whole {
			return len(written), nil
		}
		if _, err := l.lines.Write(line); err != nil {
			return 0, err
		}
		l.partial = rest
	}
}

func runTool(ctx context.Context, name string, args ...string) ([]byte, error) {
	var complaints bytes.Buffer
	tool := exec.CommandContext(ctx, Binary(name), args...)
	tool.Stderr = &complaints
	out, err := tool.Output()
	if err != nil {
		return nil, fmt.Errorf("%s: %w: %s", name, err, &complaints)
	}
	return out, nil
}
