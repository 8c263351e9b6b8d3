package controller_test

import (
	"bytes"
	"compress/gzip"
	"io"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

func (r *rig) editsAreSaved(t *testing.T) {
	const secret, deleted, binding = "v1 Secret s", "v1 ConfigMap deleted", "admissionregistration.k8s.io/v1 ValidatingAdmissionPolicyBinding full"
	stop := r.lead(t)
	m, everywhere := r.newTeam(t, "edits", ""), team{r, t, ""}
	for name, body := range map[string]string{web: "spec: {" + runs + "}", secret: "", deleted: "", "v1 Service unchanged": "spec: {ports: [{port: 80}]}"} {
		m.apply("a", name, body)
	}
	m.has("a", application, ready, "name: b objects: 4")
	stop()
	m.apply("a", web, "spec: {replicas: 7, "+runs+"}")
	m.apply("a", secret, "data: {password: c2VzYW1l}")
	m.apply("a", deleted, "data: {edited: north}")
	everywhere.apply("a", "admissionregistration.k8s.io/v1 ValidatingAdmissionPolicy full", `spec: {validations: [{expression: 'false'}],
		matchConstraints: {resourceRules: [{apiGroups: [''], apiVersions: [v1], resources: [secrets], operations: [CREATE]}]}}`)
	everywhere.apply("a", binding, "spec: {policyName: full, validationActions: [Deny]}")
	m.until("the cluster rejects Secrets", func() (bool, any) {
		return m.clients["a"].Create(t.Context(), m.object("v1 Secret probe", ""), client.DryRunAll) != nil, nil
	})
	m.setPrimary("b")
	r.lead(t)
	m.has("b", deleted, "shop/2/b")
	m.delete("b", deleted)
	m.has("a", application, "cannot delete configmaps/deleted: the object", "must be saved in a Secret first")
	m.has("a", web, "replicas: 0")
	m.has("a", secret, "c2VzYW1l")

	everywhere.delete("a", binding)
	m.has("a", deleted, gone)
	m.has("a", secret, "!c2VzYW1l")
	m.has("a", web, `{"replicas":1}`, "!standby-unsaved")
	m.has("a", application, ready, "previous version of secrets/s")
	var saved corev1.SecretList
	must(t, m.clients["a"].List(t.Context(), &saved, client.InNamespace(m.namespace), client.HasLabels{"tripod.dev/standby-saved"}))
	var all strings.Builder
	for _, s := range saved.Items {
		reader, err := gzip.NewReader(bytes.NewReader(s.Data["object.json.gz"]))
		must(t, err)
		io.Copy(&all, reader)
	}
	for _, edit := range []string{`"replicas": 7`, "c2VzYW1l", "north"} {
		if len(saved.Items) != 3 || !strings.Contains(all.String(), edit) {
			t.Fatalf("want three saved objects, one with %s, got %s", edit, &all)
		}
	}
}
