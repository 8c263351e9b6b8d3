package removal

import (
	"context"
	"errors"
	"io"
	"reflect"
	"strings"
	"testing"
	"time"

	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/cnpg"
)

var ledgerKey = client.ObjectKey{Namespace: "pay", Name: "ledger-db"}

// cnpgTopology has the primary in cluster a, a replica in b, and a fenced former primary in c.
type cnpgTopology struct {
	hub     *Hub
	members cnpgMembers
	// The patch with the number failAt fails.
	patches, failAt int
}

func newCNPGTopology(arrange func(cnpgMembers)) *cnpgTopology {
	f := &cnpgTopology{members: cnpgMembers{}}
	d := ledgerDataset()
	d.Spec.Driver, d.Status.SyncTarget = cnpg.Driver, nil
	inHub := []client.Object{d, &v1alpha1.Application{ObjectMeta: d.ObjectMeta, Spec: v1alpha1.ApplicationSpec{Datasets: []string{d.Name}}}}
	for name, primary := range map[string]string{"a": "a", "b": "a", "c": "c"} {
		c := cnpg.New(d.Namespace, d.Name)
		c.SetAnnotations(map[string]string{cnpg.AnnotationState: "{}"})
		c.Set(name, "spec", "replica", "self")
		c.Follow(primary)
		f.members[name], inHub = cnpgMember{Cluster: c}, append(inHub, &v1alpha1.Cluster{ObjectMeta: named("", name)})
	}
	f.members["c"].Fence()
	arrange(f.members)
	for name, m := range f.members {
		f.members[name] = cnpgMember{m.Cluster, f.serve(m.DeepCopy())}
	}
	f.hub = &Hub{api: f.serve(inHub...)}
	return f
}

func (f *cnpgTopology) serve(objects ...client.Object) client.Client {
	return interceptor.NewClient(serving(objects...).(client.WithWatch), interceptor.Funcs{
		Patch: func(ctx context.Context, api client.WithWatch, o client.Object, patch client.Patch, _ ...client.PatchOption) error {
			if f.patches++; f.patches == f.failAt {
				return errors.New("interrupted")
			}
			return api.Patch(ctx, o, patch)
		}})
}

func (f *cnpgTopology) remove(ctx context.Context, out io.Writer) error {
	steps, err := f.hub.protection(ctx, ledgerKey, func(cluster string) (client.Client, error) {
		if m, found := f.members[cluster]; found {
			return m.api, nil
		}
		return nil, errors.New("disconnected")
	})
	if err != nil {
		return err
	}
	return steps.Run(ctx, out, time.Minute)
}

func TestACloudNativePGRemovalResumesAndChangesNoRole(t *testing.T) {
	var out strings.Builder
	whole := newCNPGTopology(func(cnpgMembers) {})
	refused(t, whole.remove(t.Context(), &out), "")
	for _, want := range []string{"in a remains the primary", "in b remains a replica", "in c is a former primary"} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("the output lacks %q: %s", want, &out)
		}
	}
	for i := range whole.patches {
		f := newCNPGTopology(func(cnpgMembers) {})
		f.failAt = i + 1
		refused(t, f.remove(t.Context(), io.Discard), "interrupted")
		refused(t, f.remove(t.Context(), io.Discard), "")
		refused(t, f.remove(t.Context(), io.Discard), "not found")
		for name, before := range f.members {
			after := cnpg.New(ledgerKey.Namespace, ledgerKey.Name)
			refused(t, reload(t, before.api, after.Unstructured), "")
			sameRole := reflect.DeepEqual(after.Object["spec"], before.Object["spec"]) && after.IsFenced() == before.IsFenced()
			if after.Unfence(); !sameRole || len(after.GetAnnotations()) > 0 {
				t.Errorf("after patch %d failed, cluster %s has %v", f.failAt, name, after.Object)
			}
		}
	}
}

func TestACloudNativePGRemovalRequiresExactlyOnePrimary(t *testing.T) {
	for want, arrange := range map[string]func(cnpgMembers){
		"second primary":        func(m cnpgMembers) { m["c"].Unfence() },
		"may accept writes":     func(m cnpgMembers) { delete(m, "c") },
		"a cannot be read":      func(m cnpgMembers) { delete(m, "a") },
		"should be the primary": func(m cnpgMembers) { m["a"].Detach() },
	} {
		f := newCNPGTopology(arrange)
		if refused(t, f.remove(t.Context(), io.Discard), want); f.patches > 0 {
			t.Errorf("the refusal %q came after a change", want)
		}
	}
}

// The Clusters may belong to a Dataset of another hub.
func TestUnmarkedClustersKeepTheirStateWithoutADataset(t *testing.T) {
	f := newCNPGTopology(func(cnpgMembers) {})
	refused(t, f.hub.api.Delete(t.Context(), ledgerDataset()), "")
	refused(t, f.remove(t.Context(), io.Discard), "not found")
}
