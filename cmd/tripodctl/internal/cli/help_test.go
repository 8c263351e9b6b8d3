package cli

import (
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"tripod.dev/tripod/cmd/tripodctl/internal/cli/hubconn"
	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/test/manual"
)

func TestEveryCommandHasAGroupAndValidExamples(t *testing.T) {
	var check func(c *cobra.Command)
	check = func(c *cobra.Command) {
		if c.Parent() == c.Root() && c.GroupID == "" {
			t.Errorf("%s is in no help group", c.CommandPath())
		}
		if !strings.Contains(c.Example, c.CommandPath()) {
			t.Errorf("%s has no example", c.CommandPath())
		}
		for _, call := range manual.Calls("```\n"+c.Example+"\n```", "tripodctl") {
			if err := understand(call); err != nil {
				t.Errorf("example of %s: %v: %v", c.CommandPath(), call.Arguments, err)
			}
		}
		c.Flags().VisitAll(func(flag *pflag.Flag) {
			if value, _ := pflag.UnquoteUsage(flag); strings.Contains(value, " ") {
				t.Errorf("%s --%s: pflag prints %q as the name of the value, because it is in backticks", c.CommandPath(), flag.Name, value)
			}
		})
		for _, sub := range c.Commands() {
			check(sub)
		}
	}
	check(NewCommand("dev"))
}

// rootOutput runs a command line, and returns its standard output and standard error in the order of writing.
func rootOutput(t *testing.T, h *ledgerHub, arguments ...string) string {
	t.Helper()
	root := newRoot(&hubconn.Connection{Fake: h}, "dev")
	var out strings.Builder
	root.SetOut(&out)
	root.SetErr(&out)
	root.SetArgs(arguments)
	if err := root.ExecuteContext(t.Context()); err != nil {
		out.WriteString(err.Error())
	}
	return out.String()
}

func TestCompletionOffersObjectNames(t *testing.T) {
	h := newLedgerHub(t, v1alpha1.RunCompleted)
	if err := h.Create(t.Context(), &v1alpha1.Cluster{ObjectMeta: metav1.ObjectMeta{Name: "north-1"}}); err != nil {
		t.Fatal(err)
	}
	for line, want := range map[string]string{
		"hold n": "north-1\n:4", "failover --to n": "north-1\n:4", "access who-can --cluster n": "north-1\n:4", "search --cluster n": "north-1\n:4",
		"protect --to n": "north-1\n:4", "remove cluster n": "north-1\n:4", "attest first --powered-off n": "north-1\n:4",
		"compliance --to n": ":0", "driver test --cluster n": ":0", "approve first f": ":0",
		"failover p": "pay/ledger\n:4", "failover x": ":4", "run abort f": "first\n:4", "report f": "first\n:4",
		"drill --plan c": "city\n:4", "remove protection pay/": "pay/ledger\n:4",
	} {
		if out := rootOutput(t, h, strings.Fields("__complete "+line)...); !strings.HasPrefix(out, want) {
			t.Errorf("%s: %q", line, out)
		}
	}
}

func TestListsSupportKubectlFormats(t *testing.T) {
	h := newLedgerHub(t, v1alpha1.RunCompleted)
	for line, want := range map[string]string{
		"apps -o wide": "DATASETS", "runs -o wide": "alice", "plans -o yaml": "    name: city\n", "backups -o yaml": "items: []",
		"runs -o jsonpath=<{.items[*].metadata.name}>": "<first>",
	} {
		if out := rootOutput(t, h, strings.Fields(line)...); !strings.Contains(out, want) {
			t.Errorf("%s: %q", line, out)
		}
	}
}

func TestPreflightLeadsWithFailures(t *testing.T) {
	h := newLedgerHub(t, v1alpha1.RunCompleted)
	app := &v1alpha1.Application{ObjectMeta: metav1.ObjectMeta{Namespace: "pay", Name: "shop"}}
	app.Status.Preflight = []v1alpha1.PreflightCheck{
		{Check: "C", Result: v1alpha1.PreflightPassed}, {Check: "B", Result: v1alpha1.PreflightWarning}, {Check: "A", Result: v1alpha1.PreflightFailed},
	}
	if err := h.Create(t.Context(), app); err != nil {
		t.Fatal(err)
	}
	out := strings.Join(strings.Fields(rootOutput(t, h, "preflight", "pay/shop")), " ")
	if !strings.HasPrefix(out, "1 of 3 preflight checks failed") || !strings.Contains(out, "MESSAGE A - Failed - B - Warning - C - Passed") {
		t.Error(out)
	}
}
