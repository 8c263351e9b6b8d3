package view

import (
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apiserver/pkg/authorization/authorizer"
	"k8s.io/apiserver/pkg/endpoints/request"

	"tripod.dev/tripod/hub/api/search"
	"tripod.dev/tripod/hub/api/wildcard"
	"tripod.dev/tripod/syncer"
)

// scope is where one search looks, and what its person may see there: exactly the objects that
// a list of their namespace would show. It belongs to one request's goroutine.
type scope struct {
	handler  *Handler
	audience *audience
	kinds    []kind
	// named is true if the request names its kinds.
	named      bool
	namespaces []string
	// asked are the clusters that fit the request, whether the person sees them or not.
	asked map[string]bool
	// shown are the clusters in which the person has found something.
	shown     map[string]bool
	forgotten []string

	places   map[string]Place
	listable map[listing]bool
	lendings map[lending]bool
}

type kind struct {
	resource   syncer.Resource
	collection *collection
}

type listing struct {
	resource  schema.GroupResource
	namespace string
}

type lending struct {
	cluster, namespace string
	moment             time.Time
}

func (h *Handler) scopeOf(ctx context.Context, p *parameters) *scope {
	v := h.config.View
	s := &scope{
		handler: h, audience: h.audienceOf(ctx, "", time.Time{}), namespaces: p.list("namespace"),
		asked: map[string]bool{}, shown: map[string]bool{}, listable: map[listing]bool{}, lendings: map[lending]bool{},
	}
	if h.config.Places != nil {
		s.places = h.config.Places()
	}
	s.chooseKinds(p)
	names, regions, centers := p.list("cluster"), p.list("region"), p.list("center")
	for _, cluster := range slices.Concat(v.clusterNames(), v.config.Expected()) {
		if _, judged := s.asked[cluster]; judged || !wildcard.Admits(names, cluster) {
			continue
		}
		region, center := s.place(cluster)
		s.asked[cluster] = wildcard.Admits(regions, strings.ToLower(region)) && wildcard.Admits(centers, strings.ToLower(center))
	}
	return s
}

// chooseKinds takes every resource that has one of the names, as kubectl knows them.
func (s *scope) chooseKinds(p *parameters) {
	v, wanted := s.handler.config.View, p.list("kind")
	unknown := slices.Clone(wanted)
	for _, r := range v.Resources() {
		isCalled := func(name string) bool {
			name, group, qualified := strings.Cut(name, ".")
			return (!qualified || group == r.Group) && (name == r.Resource || name == r.Singular || name == strings.ToLower(r.Kind) ||
				slices.Contains(r.ShortNames, name) || slices.Contains(r.Categories, name))
		}
		if len(wanted) == 0 || slices.ContainsFunc(wanted, isCalled) {
			s.kinds, unknown = append(s.kinds, kind{r, v.collection(r)}), slices.DeleteFunc(unknown, isCalled)
		}
	}
	if s.named = len(wanted) > 0; len(unknown) > 0 {
		p.fail("kind", "no cluster reports the kind "+unknown[0]+" to the hub. Run `kubectl --context fleet api-resources` to list the available kinds")
	}
}

// place is empty for a person who may not get the Cluster.
func (s *scope) place(cluster string) (region, center string) {
	if !s.audience.sees(cluster) {
		return "", ""
	}
	return s.places[cluster].Region, s.places[cluster].Center
}

// opens reports whether a cluster's namespace is asked for, and visible as far as clusters go.
func (s *scope) opens(cluster, namespace string, moment time.Time) bool {
	if len(s.namespaces) > 0 && (namespace == "" || !wildcard.Admits(s.namespaces, namespace)) {
		return false
	}
	if s.audience.sees(cluster) {
		return true
	}
	key := lending{cluster, namespace, moment}
	lent, known := s.lendings[key]
	if !known {
		lent = s.handler.lent(cluster, namespace, moment)
		s.lendings[key] = lent
	}
	return lent
}

// mayList asks the hub's RBAC; the empty namespace is all of them.
func (s *scope) mayList(r syncer.Resource, namespace string) bool {
	if namespace != "" && s.mayList(r, "") {
		return true
	}
	key := listing{r.GroupResource(), namespace}
	may, known := s.listable[key]
	if person, ok := request.UserFrom(s.audience.ctx); !known && ok && (r.Namespaced || namespace == "") {
		decision, _, err := s.audience.authorizer.Authorize(s.audience.ctx, authorizer.AttributesRecord{
			User: person, Verb: "list", APIGroup: r.Group, APIVersion: r.Version, Resource: r.Resource, Namespace: namespace, ResourceRequest: true,
		})
		may = err == nil && decision == authorizer.DecisionAllow
		s.listable[key] = may
	}
	return may
}

// shows reports whether the person may see an object as it was at a moment.
func (s *scope) shows(r syncer.Resource, o *object, moment time.Time) bool {
	return o != nil && s.opens(o.cluster, o.key.Namespace, moment) && s.mayList(r, o.key.Namespace)
}

// reads reports whether the person may see a kind anywhere in a cluster.
func (s *scope) reads(cluster string, r syncer.Resource) bool {
	return s.audience.sees(cluster) && s.mayList(r, "") || r.Namespaced &&
		slices.ContainsFunc(s.handler.config.View.namespacesOf(cluster), func(namespace string) bool {
			return s.opens(cluster, namespace, time.Time{}) && s.mayList(r, namespace)
		})
}

// knows reports whether a cluster may be named to the person. A search of all kinds asks about
// pods, not about every kind in every namespace.
func (s *scope) knows(cluster string) bool {
	return s.audience.sees(cluster) || s.shown[cluster] ||
		slices.ContainsFunc(s.kinds, func(k kind) bool { return (s.named || k.resource.Resource == "pods") && s.reads(cluster, k.resource) })
}

// lacks notes the clusters whose past of a kind is too short for the search.
func (s *scope) lacks(r syncer.Resource, clusters []string) {
	for _, cluster := range clusters {
		if s.reads(cluster, r) {
			s.forgotten, s.shown[cluster] = append(s.forgotten, cluster), true
		}
	}
}

// clusters says how far each cluster's part can be trusted, at the worst of some moments.
func (s *scope) clusters(moments ...time.Time) []search.Cluster {
	var resources []schema.GroupVersionResource
	for _, k := range s.kinds {
		resources = append(resources, k.resource.GroupVersionResource)
	}
	worst := map[string]Freshness{}
	for _, moment := range moments {
		for _, f := range s.handler.config.View.standing(resources, moment, s.forgotten) {
			if before, known := worst[f.Cluster]; known {
				f = worse(before, f)
			}
			worst[f.Cluster] = f
		}
	}
	list := []search.Cluster{}
	for _, name := range slices.Sorted(maps.Keys(worst)) {
		if f := worst[name]; s.asked[name] && s.knows(name) {
			region, center := s.place(name)
			list = append(list, search.Cluster{Name: name, Region: region, Center: center, Whole: f.Whole, AgeSeconds: f.Age.Seconds(), Reason: f.Reason})
		}
	}
	return list
}

// hit is what an answer says of an object.
func (s *scope) hit(r syncer.Resource, o *object) search.Hit {
	t := o.traits.Value()
	hit := search.Hit{
		Cluster: o.cluster, APIVersion: r.GroupVersion().String(), Kind: r.Kind, Resource: r.Resource, Namespace: o.key.Namespace, Name: o.key.Name,
		Labels: maps.Collect(t.labels.all()), Node: o.node, Conditions: maps.Collect(t.conditions.all()), Status: t.status,
	}
	hit.Region, hit.Center = s.place(o.cluster)
	if o.created != 0 {
		hit.Created = time.Unix(o.created, 0).UTC()
	}
	for image := range t.images.all() {
		hit.Images = append(hit.Images, image)
	}
	for kind, name := range t.owners.all() {
		hit.Owners = append(hit.Owners, kind+"/"+name)
	}
	return hit
}
