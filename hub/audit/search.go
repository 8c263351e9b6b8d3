package audit

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"iter"
	"os"
	"slices"
	"strings"
	"time"

	auditv1 "k8s.io/apiserver/pkg/apis/audit/v1"

	"tripod.dev/tripod/hub/api/audittrail"
)

const (
	// mostFound and searchWithin end a search early.
	mostFound    = 200
	searchWithin = 5 * time.Second
	// searchBlock is how much of a file is read at once.
	searchBlock = 1 << 20
)

// Query selects what people and their programs have asked. The hub's own parts and the agents
// are left out, unless User is given.
type Query struct {
	// User is a part of the user's name, and Text of the request's address, in any letter case.
	User, Text string
	// Reads includes the requests that change nothing.
	Reads bool
	// Before leaves out what was recorded then or later; zero leaves nothing out.
	Before time.Time
}

// Found is the answer of one member.
type Found struct {
	Member string `json:"member"`
	// Events begin with the newest.
	Events []auditv1.Event `json:"events"`
	// StoppedAt is absent when the whole log was searched. As Before it continues the search.
	StoppedAt time.Time `json:"stoppedAt,omitzero"`
}

// Search reads the log from its end, beside the writer and without its lock. It verifies nothing.
func (l *Log) Search(ctx context.Context, query Query) (Found, error) {
	ctx, cancel := context.WithTimeout(ctx, searchWithin)
	defer cancel()
	found := Found{Member: l.config.Member, Events: []auditv1.Event{}}
	names, err := l.endedFiles()
	if err != nil {
		return found, fmt.Errorf("cannot list the audit files: %w", err)
	}
	for _, name := range slices.Backward(append(names, l.config.Path)) {
		for line, err := range linesFromEnd(name) {
			if err != nil {
				return found, fmt.Errorf("cannot search the audit log: %w", err)
			}
			at, whole := recordedAt(line)
			if !whole || !query.Before.IsZero() && !at.Before(query.Before) {
				continue
			}
			if event, selected := query.selects(line); selected {
				found.Events = append(found.Events, event)
			}
			if len(found.Events) == mostFound || ctx.Err() != nil {
				found.StoppedAt = at
				return found, nil
			}
		}
	}
	return found, nil
}

// firstString reads the first string of a name without decoding the line, which costs a hundred times more.
func firstString(line []byte, name string) string {
	_, rest, _ := bytes.Cut(line, []byte(`"`+name+`":"`))
	value, _, _ := bytes.Cut(rest, []byte(`"`))
	return string(value)
}

// recordedAt looks from the end, because a request's body stands before the time.
func recordedAt(line []byte) (time.Time, bool) {
	const name = "stageTimestamp"
	at, err := time.Parse(time.RFC3339, firstString(line[max(0, bytes.LastIndex(line, []byte(`"`+name+`":"`))):], name))
	return at, err == nil
}

func (q Query) selects(line []byte) (event auditv1.Event, selected bool) {
	if q.User == "" && ownPart(firstString(line, "username")) || !q.Reads && reads(firstString(line, "verb"), firstString(line, "requestURI")) {
		return event, false
	}
	if json.Unmarshal(line, &event) != nil || event.Annotations[audittrail.Prefix+"mark"] != "" {
		return event, false // a torn line, or a mark
	}
	event.RequestObject, event.ResponseObject = nil, nil
	holds := func(text, part string) bool { return strings.Contains(strings.ToLower(text), strings.ToLower(part)) }
	about := event.RequestURI
	if event.ObjectRef != nil {
		about += " " + event.ObjectRef.Name
	}
	return event, holds(event.User.Username, q.User) && holds(about, q.Text)
}

func ownPart(user string) bool {
	return user == "system:apiserver" || strings.HasPrefix(user, "tripod:agent:") || strings.HasPrefix(user, "tripod:member:")
}

// reads is false for a terminal, which a browser opens with GET.
func reads(verb, address string) bool {
	path, _, _ := strings.Cut(address, "?")
	if strings.HasSuffix(path, "/exec") || strings.HasSuffix(path, "/attach") || strings.HasSuffix(path, "/portforward") {
		return false
	}
	return verb == "get" || verb == "list" || verb == "watch" || strings.Contains(path, ".k8s.io/v1/selfsubject")
}

// linesFromEnd yields nothing of a file that rotation has taken away.
func linesFromEnd(path string) iter.Seq2[[]byte, error] {
	return func(yield func([]byte, error) bool) {
		file, err := os.Open(path)
		if err != nil {
			_ = errors.Is(err, fs.ErrNotExist) || yield(nil, err)
			return
		}
		defer func() { _ = file.Close() }() // it was read only
		info, err := file.Stat()
		if err != nil {
			yield(nil, err)
			return
		}
		var begun []byte // the end of a line that begins in an earlier block
		for end := info.Size(); end > 0; end -= searchBlock {
			block := make([]byte, min(end, searchBlock))
			if _, err := file.ReadAt(block, end-int64(len(block))); err != nil {
				yield(nil, err)
				return
			}
			lines := bytes.Split(append(block, begun...), []byte("\n"))
			for _, line := range slices.Backward(lines[1:]) {
				if !yield(line, nil) {
					return
				}
			}
			begun = lines[0]
		}
		yield(begun, nil)
	}
}
