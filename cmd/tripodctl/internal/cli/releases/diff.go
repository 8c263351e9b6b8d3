package releases

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/pmezard/go-difflib/difflib"
	"github.com/spf13/cobra"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/apimachinery/pkg/util/wait"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/yaml"

	"tripod.dev/tripod/cmd/tripodctl/internal/cli/hubconn"
	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/release/revision"
	"tripod.dev/tripod/placement/render"
)

func newDiffCommand(conn *hubconn.Connection) *cobra.Command {
	var from, to int64
	c := &cobra.Command{
		Use:   "diff",
		Short: "Show a placement's unreleased changes, or compare two revisions",
		Long: `Show a placement's unreleased changes, or compare two revisions.

The output is a unified diff in which the values of Secrets are hidden. Revisions are stored as
Secrets, so you need the permission to get Secrets in the placement's namespace.`,
		Example: "  tripodctl release diff shop/shop\n  tripodctl release diff shop/shop --from 3 --to 5",
	}
	c.Flags().Int64Var(&from, "from", 0, "the old revision (default: the last one that was released successfully)")
	c.Flags().Int64Var(&to, "to", 0, "the new revision (default: the current objects on the hub)")
	onPlacement(c, conn, func(cmd *cobra.Command, p *staged) error {
		if to == 0 {
			if err := p.awaitLatest(cmd.Context()); err != nil {
				return err
			}
		}
		from, to = cmp.Or(from, p.Status.Release.StableRevision), cmp.Or(to, p.Status.Release.LatestRevision)
		before, err := p.content(cmd.Context(), from)
		if err != nil {
			return err
		}
		after, err := p.content(cmd.Context(), to)
		if err != nil {
			return err
		}
		return printDiff(cmd.OutOrStdout(), from, to, before, after)
	})
	return c
}

// awaitLatest waits until the hub has stored the current templates as a revision. It does not check immediately, because
// the hub needs a moment to report an edit.
func (p *staged) awaitLatest(ctx context.Context) error {
	timeout := time.Duration(p.Spec.Release.DebounceSeconds)*time.Second + time.Minute
	err := wait.PollUntilContextTimeout(ctx, time.Second, timeout, false, func(ctx context.Context) (bool, error) {
		err := cmp.Or(p.read(ctx), p.checkStaged())
		return p.released().Reason != v1alpha1.ReasonCollectingChanges, err
	})
	if wait.Interrupted(err) || p.released().Reason == v1alpha1.ReasonRevisionRefused {
		return fmt.Errorf("the current objects of placement %s are not stored as a revision: %s", p.key, p.released().Message)
	}
	return err
}

func (p *staged) content(ctx context.Context, number int64) (*revision.Content, error) {
	entry, secret := p.Status.Release.Revision(number), &corev1.Secret{}
	if entry == nil {
		return nil, fmt.Errorf("placement %s has no revision %d. `tripodctl release history %[1]s` lists its revisions", p.key, number)
	}
	if err := p.api.Get(ctx, client.ObjectKey{Namespace: p.Namespace, Name: revision.SecretName(entry.Digest)}, secret); err != nil {
		return nil, fmt.Errorf("cannot read revision %d of placement %s: %w", number, p.key, err)
	}
	return revision.Decode(secret)
}

func printDiff(w io.Writer, from, to int64, before, after *revision.Content) error {
	old, next := documents(before), documents(after)
	for _, name := range sets.List(sets.KeySet(old).Union(sets.KeySet(next))) {
		if strings.HasPrefix(name, "Secret/") {
			// Some tools copy a whole manifest into an annotation.
			hide(old[name], next[name], "data")
			hide(old[name], next[name], "metadata", "annotations")
		}
		if name == "overrides" {
			hide(old[name], next[name], "secretPatches")
		}
		err := difflib.WriteUnifiedDiff(w, difflib.UnifiedDiff{A: lines(old[name]), B: lines(next[name]), Context: 3,
			FromFile: fmt.Sprintf("revision-%d/%s", from, name), ToFile: fmt.Sprintf("revision-%d/%s", to, name)})
		if err != nil {
			return err
		}
	}
	return nil
}

// documents returns a revision's templates by KIND/NAME, and its overrides with the patches of Secrets set apart.
func documents(content *revision.Content) map[string]map[string]any {
	all := map[string]map[string]any{}
	for _, template := range content.Templates {
		declared := render.Declared(template)
		declared.SetUID(template.GetUID()) // a re-created template re-creates its objects
		if _, scaled, _ := unstructured.NestedInt64(declared.Object, "spec", "replicas"); scaled {
			unstructured.RemoveNestedField(declared.Object, "spec", "replicas")
		}
		all[template.GroupVersionKind().GroupKind().String()+"/"+template.GetName()] = declared.Object
	}
	var overrides []*v1alpha1.Override
	secretPatches := map[string]any{}
	for i, override := range content.Overrides {
		overrides = append(overrides, override.DeepCopy())
		for j, patch := range override.Patches {
			if patch.Kind == "Secret" {
				secretPatches[fmt.Sprintf("overrides[%d].patches[%d]", i, j)], overrides[i].Patches[j].JSONPatch = patch.JSONPatch, nil
			}
		}
	}
	all["overrides"] = map[string]any{"overrides": overrides, "secretPatches": secretPatches}
	return all
}

// hide replaces the values of a map in both documents as `kubectl diff` does, so that only the fact of a change shows.
func hide(before, after map[string]any, path ...string) {
	values := func(document map[string]any) map[string]any {
		field, _, _ := unstructured.NestedFieldNoCopy(document, path...)
		found, _ := field.(map[string]any)
		return found
	}
	old, next := values(before), values(after)
	for key := range sets.KeySet(old).Union(sets.KeySet(next)) {
		masks := []string{"*** (before)", "*** (after)"}
		if reflect.DeepEqual(old[key], next[key]) {
			masks = []string{"***", "***"}
		}
		for i, side := range []map[string]any{old, next} {
			if _, has := side[key]; has {
				side[key] = masks[i]
			}
		}
	}
}

func lines(document map[string]any) []string {
	if document == nil {
		return nil
	}
	text, _ := yaml.Marshal(document) // it was read from JSON
	return slices.Collect(strings.Lines(string(text)))
}
