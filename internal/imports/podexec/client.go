// Package podexec exchanges requests and replies with a database client that runs in a pod.
package podexec

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"sync"
)

// Pod is the container of a database server that runs under the guard.
type Pod struct {
	// Volume and Programs are the guard's flags of the same names.
	Volume, Programs string
	// PasswordFile holds the source's password, and may be absent.
	PasswordFile string
	// Exec runs a command until it exits or ctx ends.
	Exec func(ctx context.Context, command []string, stdin io.Reader, stdout, stderr io.Writer) error
}

// Client is a running command-line client. It is not safe for concurrent use.
type Client struct {
	name      string
	delimiter string
	requests  chan string
	replies   chan string
	// pending counts the requests whose replies have not been read.
	pending int
	// exitErr is valid once replies is closed.
	exitErr error
	stop    func()
	running sync.WaitGroup
}

// Start runs a command that ends each reply with the line delimiter. name identifies the database in errors.
// The client outlives ctx, so that the caller can clean up after an interrupt.
func Start(ctx context.Context, pod Pod, name, delimiter string, command []string) *Client {
	ctx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	stdin, input := io.Pipe()
	output, stdout := io.Pipe()
	c := &Client{name: name, delimiter: delimiter, requests: make(chan string), replies: make(chan string)}
	c.stop = func() { input.Close(); output.Close(); cancel() }
	c.running.Go(func() {
		var stderr strings.Builder
		err := pod.Exec(ctx, command, stdin, stdout, &stderr)
		if ctx.Err() == nil && stderr.Len() > 0 {
			err = errors.New(strings.Join(strings.Fields(stderr.String()), " "))
		}
		stdin.Close()
		stdout.CloseWithError(err)
	})
	c.running.Go(func() { c.writeRequests(ctx, input) })
	c.running.Go(func() { c.readReplies(ctx, output) })
	return c
}

func (c *Client) writeRequests(ctx context.Context, input io.Writer) {
	for {
		select {
		case request := <-c.requests:
			_, _ = io.WriteString(input, request) // readReplies reports why the client has exited.
		case <-ctx.Done():
			return
		}
	}
}

func (c *Client) readReplies(ctx context.Context, output io.Reader) {
	defer close(c.replies)
	var reply strings.Builder
	for lines := bufio.NewReader(output); c.exitErr == nil; {
		var line string
		if line, c.exitErr = lines.ReadString('\n'); line != c.delimiter+"\n" {
			reply.WriteString(line)
			continue
		}
		select {
		case c.replies <- reply.String():
			reply.Reset()
		case <-ctx.Done():
			c.exitErr = ctx.Err()
		}
	}
}

// Close disconnects from the client, which exits after its current request.
func (c *Client) Close() {
	c.stop()
	c.running.Wait()
}

// Request returns the reply without its delimiter. If ctx ends, the request keeps running, and the next one runs after it.
func (c *Client) Request(ctx context.Context, request string) (string, error) {
	if ctx.Err() != nil {
		return "", context.Cause(ctx)
	}
	var reply string
	var open bool
	for requests := c.requests; requests != nil || c.pending > 0; {
		select {
		case requests <- request:
			requests = nil
			c.pending++
		case reply, open = <-c.replies:
			if !open {
				return "", fmt.Errorf("the connection to %s failed: %w", c.name, c.exitErr)
			}
			c.pending--
		case <-ctx.Done():
			return "", fmt.Errorf("%s has not responded: %w", c.name, context.Cause(ctx))
		}
	}
	return reply, nil
}
