package audit

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// ask records a request, a second after the last one.
func (r *rig) ask(user, verb, address string) {
	r.t.Helper()
	r.sent++
	e := event(r.sent)
	r.now = r.now.Add(time.Second)
	e.User.Username, e.Verb, e.RequestURI, e.StageTimestamp = user, verb, address, metav1.NewMicroTime(r.now)
	if !r.log.ProcessEvents(e) {
		r.t.Fatalf("event %d was not written", r.sent)
	}
}

func TestASearchFindsWhatPeopleDid(t *testing.T) {
	r := newRig(t, 1<<20)
	r.ask("ann", "patch", "/clusters/north-1")
	r.ask("ann", "list", "/pods")
	r.ask("system:apiserver", "update", "/status")
	r.log.sign()
	r.ask("oidc:Bob", "get", "/pods/db/exec?command=sh")
	for what, c := range map[string]struct {
		query Query
		want  []string
	}{
		"changes and terminals, the newest first": {Query{}, []string{"id-4", "id-1"}},
		"reads when asked for":                    {Query{Reads: true}, []string{"id-4", "id-2", "id-1"}},
		"a user in any letter case":               {Query{User: "bOB"}, []string{"id-4"}},
		"the hub itself when named":               {Query{User: "apiserver"}, []string{"id-3"}},
		"never a mark":                            {Query{User: "tripod:member"}, nil},
		"a part of the address":                   {Query{Text: "north"}, []string{"id-1"}},
	} {
		found, err := r.log.Search(t.Context(), c.query)
		var got []string
		for _, e := range found.Events {
			got = append(got, string(e.AuditID))
		}
		if err != nil || !slices.Equal(got, c.want) {
			t.Errorf("%s: got %v, %v, want %v", what, got, err, c.want)
		}
	}
}

func TestASearchGoesOnOverBlocksAndFilesWithoutGapOrRepeat(t *testing.T) {
	r := newRig(t, 3*searchBlock/2)
	var want, got []string
	for i := range 2*mostFound + 50 {
		r.ask("ann", "create", "/"+strings.Repeat("x", 5000))
		want = append(want, fmt.Sprint("id-", i+1))
	}
	for query := (Query{}); ; {
		found, err := r.log.Search(t.Context(), query)
		if err != nil || len(found.Events) > mostFound {
			t.Fatalf("%d events, %v", len(found.Events), err)
		}
		for _, e := range found.Events {
			got = append(got, string(e.AuditID))
		}
		if query.Before = found.StoppedAt; query.Before.IsZero() {
			break
		}
	}
	slices.Reverse(got)
	if diff := cmp.Diff(want, got); diff != "" {
		t.Error(diff)
	}
}
