package standby

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// Fields that name another object of the namespace: by their value, or by the name in their value.
var (
	namingFields    = map[string]string{"secretName": secrets, "claimName": claims, "serviceAccountName": serviceAccounts}
	referringFields = map[string]string{
		"secretRef": secrets, "secretKeyRef": secrets, "secret": secrets, "imagePullSecrets": secrets, "secretTargetRef": secrets, "certificateRefs": secrets,
		"configMapRef": "configmaps", "configMapKeyRef": "configmaps", "configMap": "configmaps", "configMapTargetRef": "configmaps",
	}
)

// inspectReference reports an object that the active cluster has, and that the standby neither has nor gets from the hub.
func inspectReference(p *objectPlan, needed Key) {
	original := p.active.get(needed)
	if needsOwnCertificate(p, original) {
		inspectOwnCertificate(p, needed, original)
		return
	}
	inspectSharedConfig(p, needed, original)
	if original == nil || presentOrCopied(p, needed) || slices.Contains(madeByClusters, needed) {
		return
	}
	remedy := "Create the object here"
	switch root := rootOwner(p.active, original); {
	case portable(needed, original):
		remedy += fmt.Sprintf(", or give it the application's labels in cluster %s so that the hub copies it", p.status.Active)
	case root.identity == "":
	case root.key == p.key || root.identity == rootOwner(p.active, p.active.get(p.key)).identity:
		return // The operator creates the object together with the workload.
	case p.source(root.key) != nil:
		remedy = fmt.Sprintf("The hub copies its owner %s, so check the status of that owner and its operator in this cluster", root.identity)
	default:
		remedy = fmt.Sprintf("The hub does not copy the object, because %s owns it. %s, or create the object here", root.identity, root.remedy())
	}
	p.reportf(checkReferences, "object %s, which %s needs, is missing from this standby cluster. %s", needed, p.key, remedy)
}

func presentOrCopied(p *objectPlan, key Key) bool {
	return p.here.get(key) != nil || p.source(key) != nil
}

// inspectPullSecrets checks the pull Secrets of a pod's ServiceAccount, which Kubernetes adds to a pod that lists none.
func inspectPullSecrets(p *objectPlan, podSpec map[string]any) {
	if len(list(podSpec, "imagePullSecrets")) > 0 {
		return
	}
	account := Key{serviceAccounts, cmp.Or(text(podSpec, "serviceAccountName"), "default")}
	own := p.here.get(account)
	required, listed := pullSecretsOf(p.active.get(account)), pullSecretsOf(own)
	secretsExcluded := !slices.Contains(p.selection.resources, secrets)
	substitute := func(key Key) bool {
		return !slices.Contains(required, key) && (secretsExcluded || presentOrCopied(p, key))
	}
	switch {
	case own != nil && local(own):
		required = listed
	case p.source(account) != nil, own == nil && account.Name != "default": // inspectReference checks that the account will exist.
		listed = required
	case slices.ContainsFunc(listed, substitute):
		return // The standby has credentials of its own, typically for another registry.
	}
	for _, secret := range required {
		inspectReference(p, secret)
		if !slices.Contains(listed, secret) && (secretsExcluded || p.active.get(secret) != nil) {
			p.reportf(checkReferences, "ServiceAccount %s does not list the pull Secret %s in this standby cluster, so %s could not pull its images. "+
				"Add the Secret to the ServiceAccount's imagePullSecrets here. If this cluster needs no pull Secret, label the ServiceAccount %s=true",
				account.Name, secret.Name, p.key, v1alpha1.LabelLocal)
		}
	}
}

// removeInheritedPullSecrets removes the pull Secrets that a running pod got from its ServiceAccount.
func removeInheritedPullSecrets(r reader, pod *unstructured.Unstructured) {
	spec, _ := pod.Object["spec"].(map[string]any)
	account := r.get(Key{serviceAccounts, text(spec, "serviceAccountName")})
	if account != nil && slices.Equal(references(spec, "imagePullSecrets"), references(account.Object, "imagePullSecrets")) {
		delete(spec, "imagePullSecrets")
	}
}

// pullSecretsOf omits the Secret that OpenShift generates for each ServiceAccount. account may be nil.
func pullSecretsOf(account *unstructured.Unstructured) []Key {
	if account == nil {
		return nil
	}
	return slices.DeleteFunc(references(account.Object, "imagePullSecrets"), func(key Key) bool {
		return strings.HasPrefix(key.Name, account.GetName()+"-dockercfg-")
	})
}

// references are the objects that a field names and that are not optional.
func references(parent map[string]any, field string) (keys []Key) {
	add := func(resource string, holder map[string]any, field string) {
		if name, _ := holder[field].(string); resource != "" && name != "" && holder["optional"] != true {
			keys = append(keys, Key{resource, name})
		}
	}
	add(namingFields[field], parent, field)
	if resource := referringFields[field]; resource != "" {
		one, _ := parent[field].(map[string]any)
		for _, holder := range append(list(parent, field), one) {
			add(resource, holder, "name")
		}
	}
	return keys
}
