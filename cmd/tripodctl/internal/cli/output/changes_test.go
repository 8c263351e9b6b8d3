package output

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/spf13/cobra"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/watch"
)

func TestWatchRefreshSchedule(t *testing.T) {
	change := func(w *watch.FakeWatcher) { w.Modify(nil) }
	for name, test := range map[string]struct {
		// event happens after 5.5 seconds.
		event       func(*watch.FakeWatcher)
		openError   error
		failingList int
		wantSeconds string
		wantOpens   int
	}{
		"an idle watch is replaced and causes no polling": {wantSeconds: "[0 1 15]", wantOpens: 2},
		"an event refreshes at once":                      {event: change, wantSeconds: "[0 1 5.5 15]", wantOpens: 2},
		"a burst is combined": {
			event: func(w *watch.FakeWatcher) {
				for range 100 {
					change(w)
				}
			}, wantSeconds: "[0 1 5.5 6.5 15]", wantOpens: 2},
		"a closed watch is reopened":            {event: (*watch.FakeWatcher).Stop, wantSeconds: "[0 1 5.5]", wantOpens: 2},
		"an expired watch is reopened":          {event: func(w *watch.FakeWatcher) { w.Error(nil) }, wantSeconds: "[0 1 5.5]", wantOpens: 2},
		"a failed refresh is retried":           {event: change, failingList: 3, wantSeconds: "[0 1 5.5 7.5 15]", wantOpens: 2},
		"a failing watch falls back to polling": {openError: errors.New("down"), wantSeconds: "[0 2 4 6 8 10 12 14]", wantOpens: 8},
		"a forbidden watch is not retried": {
			openError: apierrors.NewForbidden(schema.GroupResource{}, "", nil), wantSeconds: "[0 2 4 6 8 10 12 14]", wantOpens: 1},
	} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), 15250*time.Millisecond)
			defer cancel()
			start, opens := time.Now(), 0
			var seconds []float64
			c := &cobra.Command{RunE: func(*cobra.Command, []string) error {
				if seconds = append(seconds, time.Since(start).Seconds()); len(seconds) == test.failingList {
					return errors.New("down")
				}
				return nil
			}}
			WatchedListFlags(c, new(string), func(context.Context, []string) (watch.Interface, error) {
				w := watch.NewFake()
				if opens++; opens == 1 && test.event != nil {
					time.AfterFunc(5500*time.Millisecond, func() { test.event(w) })
				}
				return w, test.openError
			}, "table")
			c.SetArgs([]string{"-w"})
			c.SetOut(t.Output())
			c.SetErr(t.Output())
			if err := c.ExecuteContext(ctx); err != nil || fmt.Sprint(seconds) != test.wantSeconds || opens != test.wantOpens {
				t.Errorf("%s: listed at seconds %v with %d watches: %v", name, seconds, opens, err)
			}
		})
	}
}
