package view

import (
	"context"
	"slices"
	"sync"
	"testing"

	"k8s.io/apiserver/pkg/authorization/authorizer"
)

// meanwhile does something while the first right is judged.
type meanwhile struct {
	authorizer.Authorizer
	do func()
}

func (m meanwhile) Authorize(ctx context.Context, a authorizer.Attributes) (authorizer.Decision, string, error) {
	m.do()
	return m.Authorizer.Authorize(ctx, a)
}

func TestAListHasAClusterThatAppearsWhileRightsAreJudged(t *testing.T) {
	f, _, _ := threePods(t)
	f.rights.deny("clusters/hidden")
	f.config.Authorizer = meanwhile{f.rights, sync.OnceFunc(func() {
		for _, name := range []string{"late", "hidden"} {
			a := newAgent(t, f.View, name, podResource)
			a.put(podResource, "pay", "first", nil, nil)
			a.sync()
		}
	})}
	_, _, list := f.fetch("/api/v1/pods?limit=1", plain)
	if rest := list["metadata"].(map[string]any)["remainingItemCount"]; !slices.Equal(names(list), []string{"late/pay/first"}) || rest != 3.0 {
		t.Errorf("the first page has %v, and %v more", names(list), rest)
	}
}

// A million changes a second, for a day, must not bring one member to the other's versions.
func TestMembersThatStartTogetherShareNoVersions(t *testing.T) {
	apart := 0
	for range 3 {
		a, b := Config{}.withDefaults(), Config{}.withDefaults()
		if err := a.Validate(); err != nil {
			t.Fatal(err)
		}
		if max(a.Start, b.Start)-min(a.Start, b.Start) > 86400e6 {
			apart++
		}
	}
	if apart < 2 {
		t.Errorf("%d of 3 pairs start far enough apart", apart)
	}
}
