package access

import (
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apiserver/pkg/admission"
	"k8s.io/apiserver/pkg/authentication/user"
	"k8s.io/apiserver/pkg/authorization/authorizerfactory"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

func TestApprovalsCannotBeRequiredBesideAnOlderMember(t *testing.T) {
	plain := &corev1.Namespace{}
	annotated := &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Annotations: map[string]string{v1alpha1.AnnotationRequiredApprovals: "1"}}}
	refuses := func(before, after *corev1.Namespace) bool {
		c := &check{principal: principal{&user.DefaultInfo{Name: "admin"}, authorizerfactory.NewAlwaysAllowAuthorizer()},
			rules: &Rules{cfg: Config{SupportsApprovals: func() bool { return false }}}}
		checkApprovalSetting(t.Context(), c, admission.NewAttributesRecord(after, before, corev1.SchemeGroupVersion.WithKind("Namespace"),
			"", "pay", namespaces, "", admission.Update, nil, false, c.user))
		return c.strict && c.summary() != ""
	}
	if !refuses(plain, annotated) {
		t.Error("the setting was accepted")
	}
	if refuses(annotated, plain) {
		t.Error("the setting cannot be removed")
	}
}
