package apiserver

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
)

// TestARightThatIsTakenAwayIsForgotten in a whole server, by what it hears and not
// because it ends by itself.
func TestARightThatIsTakenAwayIsForgotten(t *testing.T) {
	p := newPassages(t)
	p.hub.server.chain.allowed.Now = func() time.Time { return time.Unix(1_800_000_000, 0) } // nothing ends by itself
	r := p.request(t, "/clusters/north/api/v1/pods")
	code := func() int {
		w := httptest.NewRecorder()
		p.front.ServeHTTP(w, r.Clone(t.Context()))
		return w.Code
	}
	client, err := kubernetes.NewForConfig(p.hub.admin())
	if err != nil {
		t.Fatal(err)
	}
	role, err := client.RbacV1().ClusterRoles().Get(t.Context(), "passer", metav1.GetOptions{})
	if err != nil {
		t.Fatal(err)
	}
	rules := role.Rules
	for _, allow := range []bool{false, true} {
		role.Rules = nil
		want := http.StatusForbidden
		if allow {
			role.Rules, want = rules, http.StatusOK
		}
		if role, err = client.RbacV1().ClusterRoles().Update(t.Context(), role, metav1.UpdateOptions{}); err != nil {
			t.Fatal(err)
		}
		eventually(t, "the role counts", func(context.Context) string {
			if got := code(); got != want {
				return fmt.Sprint(got)
			}
			return ""
		})
	}
	if err := client.RbacV1().ClusterRoleBindings().Delete(t.Context(), "passer", metav1.DeleteOptions{}); err != nil {
		t.Fatal(err)
	}
	eventually(t, "the binding's end counts", func(context.Context) string {
		if got := code(); got != http.StatusForbidden {
			return fmt.Sprint(got)
		}
		return ""
	})
}
