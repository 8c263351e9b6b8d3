package hub

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"google.golang.org/protobuf/types/known/wrapperspb"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/client-go/rest"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/automation/hubclient"
	"tripod.dev/tripod/cmd/tripodctl/command"
	"tripod.dev/tripod/internal/controller/kinds"
	"tripod.dev/tripod/test/hubprocess"
	"tripod.dev/tripod/test/toy"
)

// withToy is set in the environment of the one member that has the toy kind.
const withToy = "TRIPOD_TEST_TOY"

var toyRow = kinds.Kind{Resource: "greetings", Object: &toy.Greeting{}, List: &toy.GreetingList{}, Namespaced: true, Writers: kinds.Teams, CRD: toy.CRD}

// This is all that the toy needs outside its directory: one row and one line.
func init() {
	if os.Getenv(withToy) != "" {
		kinds.Table = append(kinds.Table, toyRow)
		components = append(components, toy.Component)
	}
}

func TestAToyKindNeedsOneRowAndOneLine(t *testing.T) {
	if testing.Short() {
		t.Skip("a member starts")
	}
	t.Setenv(withToy, "1")
	t.Setenv("TRIPOD_HUB", "")
	member, err := hubprocess.Alone(t.TempDir())
	if err == nil {
		err = member.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(member.Stop)
	var config *rest.Config
	hubprocess.Eventually(t, patience, "the member serves", func(ctx context.Context) (err error) {
		config, err = member.Ready(ctx)
		return err
	})
	api, err := client.New(config, client.Options{})
	if err != nil {
		t.Fatal(err)
	}
	greeting := &unstructured.Unstructured{Object: map[string]any{"apiVersion": "tripod.dev/v1alpha1", "kind": "Greeting",
		"metadata": map[string]any{"namespace": "default", "name": "first"}, "spec": map[string]any{"name": "north"}}}
	hubprocess.Eventually(t, patience, "the kind is served", func(ctx context.Context) error { return api.Create(ctx, greeting) })

	// The CLI runs in this process, which needs the row too.
	table := kinds.Table
	kinds.Table = append(kinds.Table, toyRow)
	t.Cleanup(func() { kinds.Table = table })
	hubprocess.Eventually(t, patience, "tripodctl lists the controller's status", func(ctx context.Context) error {
		var out strings.Builder
		tripodctl := command.New("test")
		tripodctl.SetOut(&out)
		tripodctl.SetArgs([]string{"--kubeconfig", filepath.Join(member.Data, "admin.kubeconfig"), "list", "greetings"})
		if err := tripodctl.ExecuteContext(ctx); err != nil || !strings.Contains(out.String(), "Hello, north") {
			return fmt.Errorf("it prints %q: %w", out.String(), err)
		}
		return nil
	})

	conn, err := hubclient.Connect(config, []string{member.Address + ":6444"})
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	var count wrapperspb.Int64Value
	if err := conn.Invoke(t.Context(), toy.CountMethod, wrapperspb.String("default"), &count); err != nil || count.GetValue() != 1 {
		t.Errorf("gRPC counts %d greetings, want 1: %v", count.GetValue(), err)
	}

	web, err := rest.HTTPClientFor(config)
	if err != nil {
		t.Fatal(err)
	}
	for path, want := range map[string]string{"/v1/namespaces/default/greetings:count": `"1"`, "/metrics": `name="greetings"`} {
		response, err := web.Get(config.Host + path)
		if err != nil {
			t.Fatal(err)
		}
		body, _ := io.ReadAll(response.Body)
		response.Body.Close()
		if response.StatusCode != http.StatusOK || !strings.Contains(string(body), want) {
			t.Errorf("%s answers %s without %s: %.300s", path, response.Status, want, body)
		}
	}
}
