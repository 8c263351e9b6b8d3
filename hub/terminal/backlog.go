package terminal

import (
	"context"
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/durable"
)

// The backlog is a folder with the sessions whose beginning or end the store has not taken. Without
// its TerminalSession nobody could find, end or play a session that began during an outage.
const (
	backlogFolder = "backlog"
	suffixBacklog = ".json"
)

func (t *Terminals) backlogPath(name string) string {
	return filepath.Join(t.config.Folder, backlogFolder, name+suffixBacklog)
}

// postpone replaces a session in the backlog.
func (t *Terminals) postpone(object *v1alpha1.TerminalSession) {
	text, _ := json.Marshal(object) // an API type
	path := t.backlogPath(object.Name)
	if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), durable.WriteConcurrently(path, text)); err != nil {
		t.config.Logger.Error("cannot save a terminal session to the hub or to disk", "session", object.Name, "error", err)
	}
}

// reportBacklog brings the backlog into the store. A session that still runs stays in it.
func (t *Terminals) reportBacklog(ctx context.Context) error {
	entries, _ := os.ReadDir(filepath.Join(t.config.Folder, backlogFolder)) // most members have none
	for _, entry := range entries {
		name, isSession := strings.CutSuffix(entry.Name(), suffixBacklog)
		over := !t.serves(name) // before the read, so that the end is not missed
		var object v1alpha1.TerminalSession
		if text, err := os.ReadFile(t.backlogPath(name)); !isSession || err != nil || json.Unmarshal(text, &object) != nil {
			continue
		}
		err := t.report(ctx, &object)
		if err == nil && over {
			err = os.Remove(t.backlogPath(name))
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// report stores a session that the store lacks, and its end if it has one. The serving member knows
// the end better than a sweep does; only a second person's reason stays.
func (t *Terminals) report(ctx context.Context, object *v1alpha1.TerminalSession) error {
	known := object.Status
	_, err := t.change(ctx, object.Name, func(o *v1alpha1.TerminalSession) error {
		if known.Phase != v1alpha1.TerminalEnded {
			return errUnchanged
		}
		if o.Status.EndedBy == "" {
			o.Status.Reason = ""
		}
		conclude(o, known.Reason)
		o.Status.EndedAt, o.Status.Recording, o.Status.Unrecorded = known.EndedAt, known.Recording, known.Unrecorded
		return nil
	})
	switch {
	case apierrors.IsNotFound(err):
		missing := object.DeepCopy()
		missing.ResourceVersion, missing.UID, missing.ManagedFields = "", "", nil
		return t.store(ctx, missing)
	case errors.Is(err, errUnchanged):
		return nil
	}
	return err
}

var errUnchanged = errors.New("the stored terminal session is already up to date")
