package main

import (
	"io"
	"net/http"
	"time"

	"golang.org/x/net/websocket"
)

func stream(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Content-Type", "text/event-stream")
	ticker := time.NewTicker(200 * time.Millisecond)
	defer ticker.Stop()
	for {
		if _, err := io.WriteString(w, "data: alive\n\n"); err != nil || http.NewResponseController(w).Flush() != nil {
			return
		}
		select {
		case <-r.Context().Done():
			return
		case <-ticker.C:
		}
	}
}

func echo(conn *websocket.Conn) {
	_, _ = io.Copy(conn, conn) // An error means that the client has left.
}
