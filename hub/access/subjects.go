package access

import (
	"cmp"
	"path"

	rbacv1 "k8s.io/api/rbac/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apiserver/pkg/authentication/serviceaccount"
	"k8s.io/apiserver/pkg/authentication/user"
)

// qualified returns a binding's subject with all defaults filled in.
func qualified(s rbacv1.Subject, namespace string) rbacv1.Subject {
	if s.Kind == rbacv1.ServiceAccountKind {
		return rbacv1.Subject{Kind: s.Kind, Name: s.Name, Namespace: cmp.Or(s.Namespace, namespace)}
	}
	return rbacv1.Subject{APIGroup: rbacv1.GroupName, Kind: s.Kind, Name: s.Name}
}

// userOf returns a user who matches only this subject, because only the identity provider knows a group's
// members.
func userOf(s rbacv1.Subject) user.Info {
	u := &user.DefaultInfo{Groups: []string{user.AllAuthenticated}}
	switch s.Kind {
	case rbacv1.GroupKind:
		u.Groups = append(u.Groups, s.Name)
	case rbacv1.ServiceAccountKind:
		u.Name, u.Groups = serviceaccount.MakeUsername(s.Namespace, s.Name), append(u.Groups, serviceaccount.MakeGroupNames(s.Namespace)...)
	default:
		u.Name = s.Name
	}
	return u
}

// boundSubject is a subject of a binding.
type boundSubject struct {
	subject rbacv1.Subject
	// binding is "KIND NAME", and role is the name of its role.
	binding, role string
}

// boundSubjects returns the subjects of user-created bindings by namespace. The empty name stands for the
// whole hub.
func (r *Rules) boundSubjects() map[string][]boundSubject {
	all := map[string][]boundSubject{}
	add := func(kind string, binding *metav1.ObjectMeta, role rbacv1.RoleRef, subjects []rbacv1.Subject) {
		if binding.Labels["kubernetes.io/bootstrapping"] != "" {
			return
		}
		for _, s := range subjects {
			all[binding.Namespace] = append(all[binding.Namespace], boundSubject{qualified(s, binding.Namespace), describe(kind, binding), role.Name})
		}
	}
	wide, _ := r.cfg.Server.Rights().ClusterRoleBindings().Lister().List(labels.Everything()) // a lister never fails
	for _, b := range wide {
		add("ClusterRoleBinding", &b.ObjectMeta, b.RoleRef, b.Subjects)
	}
	narrow, _ := r.cfg.Server.Rights().RoleBindings().Lister().List(labels.Everything())
	for _, b := range narrow {
		add("RoleBinding", &b.ObjectMeta, b.RoleRef, b.Subjects)
	}
	return all
}

func describe(kind string, object metav1.Object) string {
	return kind + " " + path.Join(object.GetNamespace(), object.GetName())
}
