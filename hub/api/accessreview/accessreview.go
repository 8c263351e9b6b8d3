// Package accessreview has the answers of the hub's routes below /access (docs/permissions.md).
package accessreview

import (
	"strconv"
	"strings"

	rbacv1 "k8s.io/api/rbac/v1"
)

// Routes, each of which answers GET with JSON.
const (
	// Path answers with a Review.
	Path = "/access/review"
	// OwnPath answers with the caller's Own.
	OwnPath = "/access/own"
)

// Review is what the rules refuse, or would, of what a hub has.
type Review struct {
	// Enforced is false while the rules only warn.
	Enforced bool      `json:"enforced"`
	Findings []Finding `json:"findings"`
}

// Finding is one refusal.
type Finding struct {
	// Object is "KIND NAME" or "KIND NAMESPACE/NAME".
	Object string `json:"object"`
	// Subject is refused; zero when everybody is.
	Subject rbacv1.Subject `json:"subject,omitzero"`
	// Reason also says what to do, unless there is a Grant.
	Reason string `json:"reason"`
	// Grant is the smallest right that ends the refusal.
	Grant Right `json:"grant,omitzero"`
}

// Right is one question to RBAC. An empty Name or Namespace means all.
type Right struct {
	Verb  string `json:"verb"`
	Group string `json:"group,omitempty"`
	// Resource is RESOURCE or RESOURCE/SUBRESOURCE.
	Resource  string `json:"resource"`
	Name      string `json:"name,omitempty"`
	Namespace string `json:"namespace,omitempty"`
}

func (r Right) String() string {
	text := r.Verb + " on " + strings.TrimSuffix(r.Resource+"."+r.Group, ".")
	if r.Name != "" {
		text += " " + strconv.Quote(r.Name)
	}
	if r.Namespace == "" {
		return text + " in the whole hub"
	}
	return text + " in namespace " + r.Namespace
}

// Own is where a person works who has no right in the whole hub.
type Own struct {
	// Enforced is as in a Review.
	Enforced bool `json:"enforced"`
	// Namespaces are those in which the person may list applications, sorted.
	Namespaces []string `json:"namespaces"`
}
