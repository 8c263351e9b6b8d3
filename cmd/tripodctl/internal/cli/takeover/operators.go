package takeover

import (
	"context"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

// migrationAdvice is the next step for every database that cannot be taken over in place.
const migrationAdvice = "To move the database into a new Dataset instead, use `tripodctl import` for PostgreSQL and MySQL (docs/import.md), " +
	"or restore a dump for MariaDB"

// operatorLabels maps the beginning of a label, as KEY=VALUE, to the operator that sets it.
var operatorLabels = map[string]string{
	"application=spilo":                  "Zalando's operator or Spilo",
	"spilo-role=":                        "Zalando's operator or Spilo",
	"postgres-operator.crunchydata.com/": "Crunchy's or Percona's operator",
	"cnpg.io/cluster=":                   "CloudNativePG",
	"stackgres.io/cluster":               "StackGres",
	"mysql.oracle.com/cluster=":          "Oracle's MySQL Operator",
	"app.kubernetes.io/created-by=moco":  "MOCO",
	"planetscale.com/cluster=":           "Vitess",
	"stolon-cluster=":                    "Stolon",
}

// operatorVariables maps the beginning of an environment variable to the failover manager that reads it.
var operatorVariables = map[string]string{"PATRONI_": "Patroni", "SPILO_": "Patroni (Spilo)", "REPMGR_": "repmgr", "STKEEPER_": "Stolon"}

// operatorProcesses maps a program to the failover manager that it belongs to.
var operatorProcesses = map[string]string{"patroni": "Patroni", "patroni.py": "Patroni", "repmgrd": "repmgr",
	"pg_autoctl": "pg_auto_failover", "stolon-keeper": "Stolon"}

func (t *examination) refuseOperator(operator, evidence string) error {
	return fmt.Errorf(
		"%s cannot be protected in place, and nothing was changed. %s manages this database (%s), "+
			"and would undo Tripod's changes or stop routing clients to the database.\n%s",
		t.Set, operator, evidence, migrationAdvice)
}

// operatorOf recognises an operator by the objects that it writes. Some set no owner reference.
func operatorOf(set *appsv1.StatefulSet, pod *corev1.Pod) (operator, evidence string) {
	if len(set.OwnerReferences) > 0 {
		return set.OwnerReferences[0].Kind + " " + set.OwnerReferences[0].Name, "it owns the StatefulSet"
	}
	for _, labels := range []map[string]string{set.Labels, set.Spec.Template.Labels, pod.Labels} {
		for _, key := range slices.Sorted(maps.Keys(labels)) {
			label := key + "=" + labels[key]
			if key == "app.kubernetes.io/managed-by" && strings.HasSuffix(label, "operator") {
				return labels[key], "label " + label
			}
			if operator := byPrefix(operatorLabels, label); operator != "" {
				return operator, "label " + label
			}
		}
	}
	for _, c := range set.Spec.Template.Spec.Containers {
		for _, variable := range c.Env {
			if operator := byPrefix(operatorVariables, variable.Name); operator != "" {
				return operator, "environment variable " + variable.Name
			}
		}
	}
	return "", ""
}

func byPrefix(values map[string]string, text string) string {
	for prefix, value := range values {
		if strings.HasPrefix(text, prefix) {
			return value
		}
	}
	return ""
}

// operator recognises a failover manager by its processes and files in the database's container.
func (i inspection) operator() (operator, evidence string) {
	for _, argument := range i["process"] {
		program, _, _ := strings.Cut(argument, ":") // pg_autoctl rewrites its process title
		if operator := operatorProcesses[path.Base(program)]; operator != "" {
			return operator, "process " + argument
		}
	}
	if i.has("file", "patroni.dynamic.json") {
		return "Patroni", "the data directory has patroni.dynamic.json, which you can delete if you no longer use Patroni here"
	}
	return "", ""
}

// explainMissing says what runs under the name, when it is not a StatefulSet.
func (t *examination) explainMissing(ctx context.Context, err error) error {
	if api := t.clusters[t.Cluster]; apierrors.IsNotFound(err) {
		var pods corev1.PodList
		if api.List(ctx, &pods, client.InNamespace(t.Set.Namespace), client.MatchingLabels{"cnpg.io/cluster": t.Set.Name}) == nil && len(pods.Items) > 0 {
			return t.refuseOperator("CloudNativePG", "pod "+pods.Items[0].Name)
		}
		if api.Get(ctx, t.Set, &appsv1.Deployment{}) == nil {
			return fmt.Errorf("%s in %s is a Deployment, and only a StatefulSet can be protected in place.\n%s", t.Set, t.Cluster, migrationAdvice)
		}
	}
	return fmt.Errorf("cannot read the StatefulSet in cluster %s: %w. Run `kubectl --context fleet get statefulsets -A` to list all StatefulSets",
		t.Cluster, err)
}
