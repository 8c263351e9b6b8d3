package terminal

import (
	"bytes"
	"fmt"
	"io"
	"sync/atomic"
)

// mostFrameBytes bounds what a tap holds of each direction. kubectl and kubelets send 32 KiB at a time.
const mostFrameBytes = 4 << 20

// channel is what the data of a frame are. The numbers are those of Kubernetes' WebSocket protocol.
type channel byte

const (
	channelInput channel = iota
	channelOutput
	channelErrors
	channelStatus
	channelSize
)

// protocol reads and makes the frames of one connection. fromPerson may run beside the other methods.
type protocol interface {
	// frameSize is that of the frame at the start of text; 0 while its header is not whole.
	frameSize(text []byte) int
	// fromCluster returns all data of a frame. What it does not know counts as output.
	fromCluster(frame []byte) (channel, []byte)
	// fromPerson returns all data of a frame. What is not a window size counts as input.
	fromPerson(frame []byte) (channel, []byte, error)
	// output is a frame that shows text; farewell are the frames that end the connection with an error.
	output(text string) []byte
	farewell(message string) []byte
}

// tap is the connection to a cluster, as the proxy uses it: one goroutine reads and one writes.
// Frames pass unchanged, and none reaches the other side before it is recorded.
type tap struct {
	cluster  io.ReadWriteCloser
	protocol protocol
	session  *session
	// last is the message for the person, once the hub has ended the session.
	last atomic.Pointer[string]

	// Of the reading goroutine: the start of a frame, and the frames that may be shown.
	heard, recorded bytes.Buffer
	greeting        string
	drained         bool

	// typed is the start of a frame, of the writing goroutine.
	typed bytes.Buffer
}

// end cuts the connection to the cluster. The person is told why.
func (t *tap) end(message string) {
	t.last.CompareAndSwap(nil, &message)
	_ = t.cluster.Close() // nothing more is to be sent
}

// Close implements io.Closer.
func (t *tap) Close() error { return t.cluster.Close() }

// Read implements io.Reader.
func (t *tap) Read(p []byte) (int, error) {
	for t.recorded.Len() == 0 && !t.drained {
		n, err := t.cluster.Read(p)
		t.heard.Write(p[:n])
		if failure := t.eachFrame(&t.heard, t.show); failure != nil {
			t.fail(failure)
		}
		if last := t.last.Load(); last != nil {
			t.recorded.Write(t.protocol.farewell(*last))
			t.drained = true
		} else if err != nil {
			t.session.end(reasonClosed)
			t.drained = true
		}
	}
	return t.recorded.Read(p)
}

func (t *tap) fail(err error) {
	t.session.end(err.Error())
	t.end(err.Error())
}

func (t *tap) show(frame []byte) error {
	c, data := t.protocol.fromCluster(frame)
	if len(data) > 0 {
		if err := t.session.record(c, data); err != nil {
			return err
		}
		if t.greeting != "" && c == channelOutput {
			t.recorded.Write(t.protocol.output(t.greeting))
			t.greeting = ""
		}
	}
	t.recorded.Write(frame)
	return nil
}

// Write implements io.Writer. After the end it drops what is typed without an error, because the
// proxy would close the connection before the person has the farewell.
func (t *tap) Write(p []byte) (int, error) {
	if t.last.Load() != nil {
		return len(p), nil
	}
	t.typed.Write(p)
	err := t.eachFrame(&t.typed, func(frame []byte) error {
		c, data, err := t.protocol.fromPerson(frame)
		if err == nil && len(data) > 0 {
			err = t.session.record(c, data)
		}
		if err == nil {
			_, _ = t.cluster.Write(frame) // Read finds a connection that has ended
		}
		return err
	})
	if err != nil {
		t.fail(err)
	}
	return len(p), nil
}

// eachFrame takes the whole frames out of a buffer, until the session has ended.
func (t *tap) eachFrame(buffer *bytes.Buffer, take func(frame []byte) error) error {
	for t.last.Load() == nil {
		size := t.protocol.frameSize(buffer.Bytes())
		if size > mostFrameBytes {
			return fmt.Errorf("a single message on the connection is larger than the %d MiB that a recorded terminal session accepts", mostFrameBytes>>20)
		}
		if size == 0 || size > buffer.Len() {
			break
		}
		if err := take(buffer.Next(size)); err != nil {
			return err
		}
	}
	return nil
}
