package clusters

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/spf13/pflag"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"tripod.dev/tripod/deploy/agent"
	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/exit"
)

func TestAnUpgradeKeepsTheValuesOrIsRefused(t *testing.T) {
	cluster := &v1alpha1.Cluster{ObjectMeta: metav1.ObjectMeta{Name: "north-1", UID: "first"}}
	cluster.Status.Vantages = []v1alpha1.Vantage{{Member: "hub-a", LastHeard: metav1.NowMicro()}}
	api, upgrade := newFakeHub(t, cluster), manifestRequest{upgrade: true}
	for name, want := range map[string]string{"north-1": "--reset-values", "north-2": "omit --upgrade"} {
		if _, err := upgrade.values(t.Context(), api, name, nil); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", name, err, want)
		}
	}

	first := agent.Values{"without": []any{"gateway"}, "image": "old/agent:1", "resources": map[string]any{"limits": nil}}
	flags := pflag.NewFlagSet("", pflag.ContinueOnError)
	read := valueFlags(flags, "dev")
	if err := errors.Join(storeValues(t.Context(), api, "north-1", first), flags.Parse([]string{"--registry", "new"})); err != nil {
		t.Fatal(err)
	}
	given, _ := read()
	got, err := upgrade.values(t.Context(), api, "north-1", given)
	want := agent.Values{"without": []any{"gateway"}, "image": "", "registry": "new", "resources": map[string]any{"limits": nil}}
	if diff := cmp.Diff(want, got); err != nil || diff != "" {
		t.Errorf("%v (-want +got):\n%s", err, diff)
	}

	cluster.UID = "second"
	if kept, err := storedValues(t.Context(), api, cluster); kept != nil || err != nil {
		t.Errorf("a new cluster of the same name inherits %v, %v", kept, err)
	}
}

func TestWaitingInVainSaysWhereToLook(t *testing.T) {
	var out strings.Builder
	api := newFakeHub(t, &v1alpha1.Cluster{ObjectMeta: metav1.ObjectMeta{Name: "north-1"}})
	if err := awaitJoin(t.Context(), api, "north-1", time.Millisecond, &out); !errors.Is(err, exit.ErrNotReady) ||
		!strings.Contains(out.String(), "get pods,events") {
		t.Errorf("got %v after %s", err, &out)
	}
}
