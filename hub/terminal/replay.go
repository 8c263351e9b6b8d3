package terminal

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"net/url"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

const (
	// followEvery is how far a watcher is behind the person.
	followEvery = 50 * time.Millisecond
	// headerRelayed marks a request of another member, which is not passed on again.
	headerRelayed = "Tripod-Relayed"
)

// serveLog sends a recording from this member's disk, or from the member that has it.
func (t *Terminals) serveLog(w http.ResponseWriter, r *http.Request, name string) error {
	ctx, cancel := context.WithTimeout(r.Context(), apiPatience)
	defer cancel()
	var object v1alpha1.TerminalSession
	if err := t.config.API.Get(ctx, client.ObjectKey{Name: name}, &object); err != nil {
		return err
	}
	switch member := object.Status.Member; {
	case member == "":
		return failure(http.StatusNotFound, metav1.StatusReasonNotFound, "terminal session %s has not begun, so it has no recording", name)
	case member != t.config.Member && r.Header.Get(headerRelayed) == "":
		return t.relay(w, r, object)
	}
	return t.play(w, r, object.Name)
}

func (t *Terminals) play(w http.ResponseWriter, r *http.Request, name string) error {
	follow := r.URL.Query().Get("follow") == "true"
	ticker := time.NewTicker(followEvery)
	defer ticker.Stop()
	wait := func() bool {
		select {
		case <-ticker.C:
			return true
		case <-r.Context().Done():
			return false
		}
	}
	// A session is Running a moment before its recording is there.
	lines, file, err := t.recordings.open(r.Context(), name)
	for began := time.Now(); errors.Is(err, fs.ErrNotExist) && t.serves(name) && time.Since(began) < apiPatience && wait(); {
		lines, file, err = t.recordings.open(r.Context(), name)
	}
	if errors.Is(err, fs.ErrNotExist) {
		return failure(http.StatusNotFound, metav1.StatusReasonNotFound, "hub member %s has no recording of terminal session %s. "+
			"Check status.unrecorded of the TerminalSession", t.config.Member, name)
	}
	if err != nil {
		return fmt.Errorf("cannot open the recording of terminal session %s: %w", name, err)
	}
	defer func() { _ = file.Close() }() // it was read only
	w.Header().Set("Content-Type", "application/x-asciicast")
	for {
		growing := follow && t.serves(name) // before the read, so that the last lines are not missed
		line, err := lines.Next()
		switch {
		case err == nil:
			if _, err := w.Write(line); err != nil {
				return nil // the client is gone
			}
		case !errors.Is(err, io.EOF):
			_, _ = fmt.Fprintf(w, "[0,%q,%q]\n", codeMarker, "the rest of the recording cannot be read: "+err.Error())
			return nil
		case !growing || http.NewResponseController(w).Flush() != nil || !wait():
			return nil
		}
	}
}

// relay asks in this member's name; the person was judged and is recorded here.
func (t *Terminals) relay(w http.ResponseWriter, r *http.Request, object v1alpha1.TerminalSession) error {
	asked := &http.Request{Method: http.MethodGet, Header: http.Header{headerRelayed: {"true"}}, URL: &url.URL{
		Path:     "/apis/" + v1alpha1.GroupVersion.String() + "/terminalsessions/" + object.Name + "/" + v1alpha1.SubresourceLog,
		RawQuery: url.Values{"follow": {r.URL.Query().Get("follow")}}.Encode(),
	}}
	response, err := t.config.Peer(object.Status.Member, asked.WithContext(r.Context()))
	if err != nil {
		return unavailable("the recording of terminal session %s is on hub member %s, which is unavailable: %v", object.Name, object.Status.Member, err)
	}
	defer func() { _ = response.Body.Close() }() // it was read only
	w.Header().Set("Content-Type", response.Header.Get("Content-Type"))
	w.WriteHeader(response.StatusCode)
	if _, err := io.Copy(flushing{w}, response.Body); err != nil {
		panic(http.ErrAbortHandler) // so that the client does not take a part for the whole
	}
	return nil
}

type flushing struct{ w http.ResponseWriter }

func (f flushing) Write(p []byte) (int, error) {
	n, err := f.w.Write(p)
	return n, errors.Join(err, http.NewResponseController(f.w).Flush())
}
