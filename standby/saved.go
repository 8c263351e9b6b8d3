package standby

import (
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"reflect"
	"strings"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"tripod.dev/tripod/hub/api/halt"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

const (
	labelSaved = "tripod.dev/standby-saved"
	// annotationSavedFrom is APPLICATION/RESOURCE/NAME.
	annotationSavedFrom = "tripod.dev/standby-saved-from"
	// annotationUnsaved identifies a former original after a stop has replaced its mark.
	annotationUnsaved = "tripod.dev/standby-unsaved"
	// savedKey is compressed, because the JSON of a large Secret or ConfigMap exceeds the size limit of a Secret.
	savedKey = "object.json.gz"
)

// wasOriginal is true for an object that has not been overwritten since its cluster was active.
func wasOriginal(p *objectPlan) bool {
	if p.live == nil || !p.ours(p.key, p.live) {
		return false
	}
	m := markOf(p.live)
	return m.app == "" || m.active == p.cluster || annotation(p.live, annotationUnsaved) != ""
}

// mayHaveEdits is true for a former original, unless the active cluster is known to have the same content.
func mayHaveEdits(p *objectPlan) bool {
	if !wasOriginal(p) {
		return false
	}
	source := p.source(p.key)
	return source == nil || !reflect.DeepEqual(userContent(p.live), userContent(copyOf(p.key, source, p.live, p.dictionary(), false)))
}

// userContent is Content without the hub's changes.
func userContent(o *unstructured.Unstructured) *unstructured.Unstructured {
	content := Content(o)
	halt.Restore(content)
	removeAnnotations(content, v1alpha1.AnnotationStandby, annotationUnsaved)
	return content
}

func removeAnnotations(o *unstructured.Unstructured, names ...string) {
	annotations := o.GetAnnotations()
	for _, name := range names {
		delete(annotations, name)
	}
	setMetadata(o, o.GetLabels(), annotations)
}

// Saved returns the Secret that preserves Live. A repeated write gets the same name, and different content gets another.
func (w Write) Saved() *unstructured.Unstructured {
	content, _ := json.MarshalIndent(userContent(w.Live).Object, "", "  ") // The object was decoded from JSON.
	var compressed bytes.Buffer
	writer := gzip.NewWriter(&compressed)
	_, _ = writer.Write(append(content, '\n')) // A bytes.Buffer accepts every write.
	_ = writer.Close()
	version := string(content)
	if w.Key.Resource == secrets { // The name appears in the status, where a digest could reveal a weak password.
		version = w.Live.GetResourceVersion()
	}
	secret := &unstructured.Unstructured{Object: map[string]any{
		"apiVersion": "v1", "kind": "Secret", "immutable": true,
		"data": map[string]any{savedKey: base64.StdEncoding.EncodeToString(compressed.Bytes())},
	}}
	secret.SetName(fmt.Sprintf("tripod-saved-%.8x", sha256.Sum256([]byte(string(w.Live.GetUID())+version))))
	setMetadata(secret, map[string]string{labelSaved: "true", v1alpha1.LabelLocal: "true"},
		map[string]string{annotationSavedFrom: w.SaveFor + "/" + w.Key.String()})
	return secret
}

// inspectSaved warns of a saved object until a user deletes its Secret.
func inspectSaved(p *objectPlan) {
	if p.live == nil || p.key.Resource != secrets {
		return
	}
	if original, found := strings.CutPrefix(annotation(p.live, annotationSavedFrom), p.App.Name+"/"); found {
		p.reportf(checkLeftovers, "Secret %s holds this cluster's previous version of %s, which may have edits that the active cluster lacks. "+
			"Recover the edits that you need, and delete the Secret", p.key.Name, original)
	}
}
