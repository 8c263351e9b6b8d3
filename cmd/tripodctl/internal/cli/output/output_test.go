package output

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/spf13/cobra"

	"tripod.dev/tripod/internal/exit"
)

// list runs a list command whose one row and error come from next.
func list(ctx context.Context, next func() (name string, err error), args ...string) (string, string, error) {
	var format string
	c := &cobra.Command{SilenceUsage: true, SilenceErrors: true, RunE: func(cmd *cobra.Command, _ []string) error {
		name, err := next()
		if format == "json" {
			return errors.Join(JSON(cmd.OutOrStdout(), []map[string]any{{"name": name, "size": 12345678}}), err)
		}
		return errors.Join(Table(cmd.OutOrStdout(), []string{"NAME", "AGE"}, [][]string{{name, time.Now().Format("05")}}), err)
	}}
	ListFlags(c, &format, "table", "json")
	var out, notes strings.Builder
	c.SetOut(&out)
	c.SetErr(&notes)
	c.SetArgs(args)
	err := c.ExecuteContext(ctx)
	return out.String(), notes.String(), err
}

func TestFormatsKeepTheExitCode(t *testing.T) {
	unhealthy := func() (string, error) { return "a", exit.ErrNotReady }
	for format, want := range map[string]string{
		"wide": "NAME", "json": "[\n  {", "jsonpath={.items[*].size}{.missing}": "12345678",
		"yaml": "apiVersion: v1\nitems:\n- name: a\n  size: 12345678\nkind: List\n",
	} {
		if out, _, err := list(t.Context(), unhealthy, "-o", format); !strings.HasPrefix(out, want) || !errors.Is(err, exit.ErrNotReady) {
			t.Errorf("-o %s: %q, %v", format, out, err)
		}
	}
	for _, format := range []string{"xml", "jsonpath=", "jsonpath={.items[", "jsonpath=TEMPLATE"} {
		if out, _, err := list(t.Context(), unhealthy, "-o", format); out != "" || exit.Code(err) != exit.CodeFailed {
			t.Errorf("-o %s: %q, %v", format, out, err)
		}
	}
}

func TestWatchPrintsChangesAndSurvivesErrors(t *testing.T) {
	down := errors.New("hub down")
	for format, want := range map[string]string{"table": "NAME AGE a 00 NAME AGE b 04 NAME AGE b 10", "jsonpath={.items[0].name}": "a b b"} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), 13*time.Second)
			defer cancel()
			i := -1
			out, notes, err := list(ctx, func() (string, error) {
				i++
				return "aabbbbb"[i : i+1], []error{exit.ErrNotReady, nil, nil, down, down, nil, nil}[i]
			}, "-w", "-o", format)
			if err != nil || strings.Join(strings.Fields(out), " ") != want || strings.Count(notes, "hub down") != 1 {
				t.Errorf("-o %s: %q, %q, %v", format, out, notes, err)
			}
		})
	}
	if _, _, err := list(t.Context(), func() (string, error) { return "", down }, "-w"); !errors.Is(err, down) {
		t.Errorf("an error of the first attempt: %v", err)
	}
}
