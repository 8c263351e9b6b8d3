package applier

import (
	"cmp"
	"context"
	"crypto/sha256"
	"fmt"
	"strconv"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"tripod.dev/tripod/hub/api/v1alpha1"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

// An object that ends by itself is made once for each UID of its template. The object cannot say so
// when it has gone, so a ConfigMap in the agent's namespace does, until the object is buried.
const recordPrefix = "tripod-agent-ran-"

func runsOnce(obj *unstructured.Unstructured) bool {
	kind := obj.GroupVersionKind().GroupKind()
	if templateUID(obj) == "" || !mayRunOnce(kind.Group, kind.Kind) {
		return false
	}
	restarts, _, _ := unstructured.NestedString(obj.Object, "spec", "restartPolicy")
	return kind.String() == "Job.batch" || kind.String() == "Pod" && cmp.Or(restarts, "Always") != "Always" ||
		strings.EqualFold(obj.GetAnnotations()[v1alpha1.AnnotationRunsOnce], "true")
}

func mayRunOnce(group, kind string) bool {
	return kind == "Job" || kind == "Pod" || v1alpha1.IsCustomGroup(group)
}

func (a *Applier) recordKey(id identity) *agentv1.ObjectKey {
	name := fmt.Sprintf("%s%.12x", recordPrefix, sha256.Sum256([]byte(id.group+" "+id.String())))
	return &agentv1.ObjectKey{ApiVersion: "v1", Kind: "ConfigMap", Namespace: a.config.Namespace, Name: name}
}

// recordRun notes that the object was made, and how it was last seen.
func (p *placing) recordRun(ctx context.Context) error {
	if !runsOnce(p.wanted) {
		return nil
	}
	key := p.recordKey(p.id)
	record := &unstructured.Unstructured{Object: map[string]any{
		"apiVersion": key.ApiVersion, "kind": key.Kind, "metadata": map[string]any{"namespace": key.Namespace, "name": key.Name},
		"data": map[string]any{
			"object": p.id.String(), "template": templateUID(p.wanted), "healthy": strconv.FormatBool(p.result.Healthy), "message": p.result.Message,
			"state": string(p.result.State),
		},
	}}
	if _, err := p.cluster.apply(ctx, record, false); err != nil {
		return fmt.Errorf("cannot record in %s that %s was created: %w", identityOf(key), p.id, err)
	}
	return nil
}

// hasRun is true when the object was made for this template before. The result then is as last seen.
func (p *placing) hasRun(ctx context.Context) (bool, error) {
	if !runsOnce(p.wanted) {
		return false, nil
	}
	record, err := p.readRecord(ctx, p.id)
	if record == nil {
		return false, err
	}
	noted, _, _ := unstructured.NestedStringMap(record.Object, "data")
	if noted["template"] != templateUID(p.wanted) {
		return false, nil
	}
	p.result.Healthy, p.result.Message, p.result.State = noted["healthy"] == "true", noted["message"], []byte(noted["state"])
	return true, nil
}

// forgetRun is for an object that is buried.
func (a *Applier) forgetRun(ctx context.Context, id identity) error {
	if !mayRunOnce(id.group, id.kind) {
		return nil
	}
	record, err := a.readRecord(ctx, id)
	if record == nil {
		return err
	}
	return a.cluster.remove(ctx, record)
}

// readRecord returns nil if there is none.
func (a *Applier) readRecord(ctx context.Context, id identity) (*unstructured.Unstructured, error) {
	record, err := a.cluster.get(ctx, a.recordKey(id))
	if err != nil && !apierrors.IsNotFound(err) {
		return nil, fmt.Errorf("cannot check whether %s has already run: %w", id, err)
	}
	return record, nil
}
