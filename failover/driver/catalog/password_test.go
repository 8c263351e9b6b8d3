package catalog

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"tripod.dev/tripod/failover/driver"
)

type secrets map[string]map[string][]byte

func (s secrets) Secret(_ context.Context, _, name string) (map[string][]byte, error) {
	return s[name], nil
}

func TestASecretThatIsMissingIsCalledMissing(t *testing.T) {
	there := secrets{"whole": {"monitor-password": []byte("secret\r\n")}, "other": {"password": []byte("secret")}}
	for name, want := range map[string]string{
		"whole": "secret<nil>",
		"other": `Secret shop/other has no key "monitor-password"`,
		"":      "Secret shop/db-credentials is missing or empty in cluster north-1. Create it there, or name another Secret in the parameter credentialsSecret of that cluster's entry in spec.members",
	} {
		set := driver.Dataset{Namespace: "shop", Name: "db", Cluster: "north-1", Parameters: map[string]string{"credentialsSecret": name}}
		if got := fmt.Sprint(Password(t.Context(), there, set, "monitor-password")); !strings.HasSuffix(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
