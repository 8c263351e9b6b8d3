package httpload

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"sync"
	"time"

	"golang.org/x/net/websocket"
)

// stallTimeout is how long a long-lived connection may carry no data.
const stallTimeout = 5 * time.Second

// HoldStreams keeps one HTTP/2 response and one WebSocket open for the address and host of each request.
// The returned function closes them, and returns a result for each. A stream that ended or stalled earlier has failed.
func HoldStreams(ctx context.Context, requests ...Request) (stop func() Results) {
	ctx, cancel := context.WithCancel(ctx)
	var running sync.WaitGroup
	results := make(Results, 2*len(requests))
	for i, r := range requests {
		for j, hold := range []func(context.Context) error{r.holdHTTP2, r.holdWebSocket} {
			running.Go(func() {
				result := Result{Sent: time.Now(), Address: r.Address}
				if err := hold(ctx); ctx.Err() == nil {
					result.Err = fmt.Errorf("a long-lived connection ended after %s: %w", time.Since(result.Sent).Round(time.Millisecond), err)
				}
				result.Done = time.Now()
				results[2*i+j] = result
			})
		}
	}
	return func() Results {
		cancel()
		running.Wait()
		return results
	}
}

func (r Request) holdHTTP2(ctx context.Context) error {
	r.HTTP2, r.Method, r.Path = true, http.MethodGet, "/stream"
	transport := r.transport()
	defer transport.CloseIdleConnections()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	stall := time.AfterFunc(stallTimeout, cancel)
	defer stall.Stop()
	response, err := r.roundTrip(ctx, transport)
	if err != nil {
		return fmt.Errorf("HTTP/2: %w", err)
	}
	defer response.Body.Close()
	for buffer := make([]byte, 512); err == nil; stall.Reset(stallTimeout) {
		_, err = response.Body.Read(buffer)
	}
	return fmt.Errorf("HTTP/2 with status %d: %w", response.StatusCode, err)
}

func (r Request) holdWebSocket(ctx context.Context) error {
	config, err := websocket.NewConfig("ws://"+r.Host+"/echo", "http://"+r.Host)
	if err != nil {
		return err
	}
	conn, err := (&net.Dialer{Timeout: stallTimeout}).DialContext(ctx, "tcp", r.Address)
	if err != nil {
		return err
	}
	defer conn.Close()
	if err := conn.SetDeadline(time.Now().Add(stallTimeout)); err != nil {
		return err
	}
	socket, err := websocket.NewClient(config, conn)
	for message := []byte("ping"); err == nil; {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(200 * time.Millisecond):
		}
		if _, err = socket.Write(message); err == nil {
			_, err = io.ReadFull(socket, message)
		}
		err = errors.Join(err, conn.SetDeadline(time.Now().Add(stallTimeout)))
	}
	return fmt.Errorf("WebSocket: %w", err)
}
