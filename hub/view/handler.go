package view

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/google/btree"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metainternalversion "k8s.io/apimachinery/pkg/apis/meta/internalversion"
	internalscheme "k8s.io/apimachinery/pkg/apis/meta/internalversion/scheme"
	internalvalidation "k8s.io/apimachinery/pkg/apis/meta/internalversion/validation"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	utilnet "k8s.io/apimachinery/pkg/util/net"
	"k8s.io/apiserver/pkg/authorization/authorizer"
	"k8s.io/apiserver/pkg/endpoints/request"
	"k8s.io/utils/clock"

	"tripod.dev/tripod/hub/api/search"
	"tripod.dev/tripod/syncer"
)

// AgesHeader carries the age of each cluster's part of an answer, for instance
// "north-1=0s, south-1=42s, south-2=unknown".
const AgesHeader = "Tripod-Fleet-Ages"

// Annotations of a list, and of the bookmarks of a watch. Lists of the
// Kubernetes API have none, but every client skips or keeps fields of a list's
// metadata that it does not know.
const (
	AgesAnnotation       = "tripod.dev/ages"
	IncompleteAnnotation = "tripod.dev/incomplete"
)

// HandlerConfig of a Handler. Zero values have the defaults said here.
type HandlerConfig struct {
	View *View
	// Authorizer is the hub's. A person sees the clusters that they may get.
	Authorizer authorizer.Authorizer
	// Rules lists a person's rights in the hub, for `kubectl auth can-i --list`. Optional.
	Rules authorizer.RuleResolver
	// Lent says whether a cluster's namespace is the hub's namespace of that name. A person who
	// may read there in the hub sees it, too. Optional.
	Lent func(cluster, namespace string) bool
	// Places says where the clusters are, by name. Optional.
	Places func() map[string]Place
	// Printer prints built-in kinds; without one they have NAME and AGE.
	Printer Printer
	// RecheckEvery is how long an open watch may outlive its right; 5 s.
	RecheckEvery time.Duration
	// BookmarkEvery is the time between a watch's bookmarks; 30 s.
	BookmarkEvery time.Duration
	Clock         clock.WithTicker
}

// Place is where a cluster is.
type Place struct{ Region, Center string }

// Handler serves a View as a read-only Kubernetes API. It wants the inner
// request's RequestInfo and the user in the context, and the URL without the
// /fleet prefix; the inner request was authorized before.
type Handler struct {
	config HandlerConfig
}

// NewHandler makes a Handler.
func NewHandler(config HandlerConfig) (*Handler, error) {
	if config.View == nil || config.Authorizer == nil {
		return nil, errors.New("internal error: the handler of the hub's multi-cluster view was started without a required component (View or Authorizer). " +
			"Report this bug")
	}
	if config.RecheckEvery == 0 {
		config.RecheckEvery = 5 * time.Second
	}
	if config.BookmarkEvery == 0 {
		config.BookmarkEvery = 30 * time.Second
	}
	if config.Clock == nil {
		config.Clock = clock.RealClock{}
	}
	return &Handler{config: config}, nil
}

// ServeHTTP implements http.Handler.
func (h *Handler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	info, ok := request.RequestInfoFrom(r.Context())
	if !ok {
		refuse(w, apierrors.NewInternalError(errors.New("the hub's API server did not parse the request's verb and resource. Report this bug")))
		return
	}
	if search.IsRoute(r.URL.Path) {
		h.serveSearch(w, r)
		return
	}
	if !info.IsResourceRequest {
		h.serveDiscovery(w, r)
		return
	}
	if err := h.serveResource(w, r, info); err != nil {
		refuse(w, err)
	}
}

// query is a read of one resource by one person.
type query struct {
	info       *request.RequestInfo
	collection *collection
	resource   syncer.Resource
	audience   *audience
	form       form
	options    metainternalversion.ListOptions
	// customFields are the field selector's labels that a CustomResourceDefinition declares.
	customFields []fieldLabel
	// cluster restricts the answer, from ?cluster=NAME.
	cluster string
	include metav1.IncludeObjectPolicy
	// from is where a page after the first goes on.
	from token
	// moment is from ?asOf=, and past the collection then; zero and nil for the present.
	moment time.Time
	past   *snapshot
}

func (h *Handler) serveResource(w http.ResponseWriter, r *http.Request, info *request.RequestInfo) error {
	if isReview(info) {
		return h.review(w, r, info)
	}
	if err := readOnly(info); err != nil {
		return err
	}
	q, err := h.parse(r, info)
	if err != nil {
		return err
	}
	h.explain(w.Header(), q)
	switch info.Verb {
	case "get":
		return h.get(w, r, q)
	case "list":
		return h.list(w, r, q)
	default:
		return h.watch(w, r, q)
	}
}

func readOnly(info *request.RequestInfo) error {
	name := schema.GroupResource{Group: info.APIGroup, Resource: info.Resource}
	const remedy = "Send the request to the cluster itself, using its kubeconfig context or /clusters/NAME"
	if !slices.Contains(verbs, info.Verb) {
		return notAllowed(name, fmt.Sprintf("the hub's multi-cluster view is read-only, so it does not support %q requests. %s", info.Verb, remedy))
	}
	if info.Subresource != "" {
		return notAllowed(name, fmt.Sprintf("the hub's multi-cluster view does not serve subresources such as %s/%s. %s",
			info.Resource, info.Subresource, remedy))
	}
	return nil
}

func notAllowed(name schema.GroupResource, message string) error {
	err := apierrors.NewMethodNotSupported(name, "")
	err.ErrStatus.Message = message
	return err
}

func (h *Handler) parse(r *http.Request, info *request.RequestInfo) (*query, error) {
	gvr := schema.GroupVersionResource{Group: info.APIGroup, Version: info.APIVersion, Resource: info.Resource}
	collection, ok := h.config.View.find(gvr)
	if !ok {
		err := apierrors.NewGenericServerResponse(http.StatusNotFound, info.Verb, gvr.GroupResource(), info.Name, "", 0, true)
		err.ErrStatus.Message = fmt.Sprintf("no cluster reports the resource %s to the hub's multi-cluster view", gvr.GroupResource())
		return nil, err
	}
	q := &query{info: info, collection: collection, resource: collection.snapshotResource(), cluster: r.URL.Query().Get("cluster")}
	if !q.resource.Namespaced && info.Resource != "namespaces" && info.Namespace != "" {
		return nil, apierrors.NewGenericServerResponse(http.StatusNotFound, info.Verb, gvr.GroupResource(), info.Name, "", 0, true)
	}
	if q.form, ok = negotiate(r.Header.Get("Accept")); !ok {
		return nil, apierrors.NewGenericServerResponse(http.StatusNotAcceptable, info.Verb, gvr.GroupResource(), info.Name,
			"the hub's multi-cluster view can only return application/json, optionally with as=Table or as=PartialObjectMetadata. Change the Accept header",
			0, true)
	}
	if err := q.parseOptions(r); err != nil {
		return nil, err
	}
	if selector := q.options.FieldSelector; selector != nil {
		var err error
		if q.customFields, err = h.config.View.checkFields(q.resource, selector); err != nil {
			return nil, apierrors.NewBadRequest(err.Error())
		}
	}
	if err := h.parsePosition(r, q); err != nil {
		return nil, err
	}
	q.audience = h.audienceOf(r.Context(), q.namespace(), q.moment)
	q.audience.refresh(h.config.View.clusterNames())
	if !q.moment.IsZero() {
		q.past = new(q.snapshot())
	}
	return q, nil
}

// parsePosition reads where a list goes on, and its moment. Later pages keep the moment of the first.
func (h *Handler) parsePosition(r *http.Request, q *query) (err error) {
	if q.options.Continue != "" {
		if q.from, err = parseToken(q.options.Continue); err != nil {
			return err
		}
	}
	asOf := cmp.Or(q.from.Moment, r.URL.Query().Get("asOf"))
	if asOf != "" && q.info.Verb == "watch" {
		return apierrors.NewBadRequest("a watch cannot start at a past time (asOf). Omit asOf, or use /fleet/difference to see what has changed since then")
	}
	q.moment, err = h.config.View.moment("asOf", asOf)
	return err
}

func (q *query) parseOptions(r *http.Request) error {
	values := r.URL.Query()
	if q.form == formTable {
		switch policy := metav1.IncludeObjectPolicy(values.Get("includeObject")); policy {
		case "", metav1.IncludeMetadata:
			q.include = metav1.IncludeMetadata
		case metav1.IncludeNone, metav1.IncludeObject:
			q.include = policy
		default:
			return apierrors.NewBadRequest(fmt.Sprintf("includeObject=%q is not one of None, Metadata, Object", policy))
		}
	}
	if q.info.Verb == "get" {
		return nil
	}
	if err := internalscheme.ParameterCodec.DecodeParameters(values, metav1.SchemeGroupVersion, &q.options); err != nil {
		return apierrors.NewBadRequest(err.Error())
	}
	if errs := internalvalidation.ValidateListOptions(&q.options, true); len(errs) > 0 {
		return apierrors.NewInvalid(schema.GroupKind{Group: metav1.GroupName, Kind: "ListOptions"}, "", errs)
	}
	return nil
}

// namespace that the query is restricted to; empty is all.
func (q *query) namespace() string {
	if !q.resource.Namespaced {
		return ""
	}
	return q.info.Namespace
}

// matches reports whether an object of a visible cluster is asked for.
func (q *query) matches(o *object) bool {
	switch {
	case q.cluster != "" && o.cluster != q.cluster:
	case q.namespace() != "" && o.key.Namespace != q.namespace():
	case q.options.LabelSelector != nil && !q.options.LabelSelector.Matches(objectLabels{o}):
	case q.options.FieldSelector != nil && !q.options.FieldSelector.Matches(o.fieldsWith(q.customFields)):
	default:
		return q.audience.sees(o.cluster)
	}
	return false
}

// only is the one cluster that is asked for, if one is.
func (q *query) only() (cluster string, exact bool) {
	if q.cluster != "" {
		return q.cluster, true
	}
	if selector := q.options.LabelSelector; selector != nil {
		if cluster, exact = selector.RequiresExactMatch(ClusterName); exact {
			return cluster, true
		}
	}
	if selector := q.options.FieldSelector; selector != nil {
		return selector.RequiresExactMatch("metadata.cluster")
	}
	return "", false
}

// snapshot holds the clusters that can be in the answer.
func (q *query) snapshot() snapshot {
	if q.past != nil {
		return *q.past
	}
	only, exact := q.only()
	taken := q.collection.snapshotAt(q.moment, func(cluster string) bool { return (!exact || cluster == only) && !q.audience.hidden(cluster) })
	// A cluster that has just appeared is judged now. Left out, it would be a gap before the list's version.
	maps.DeleteFunc(taken.trees, func(cluster string, _ *btree.BTreeG[*object]) bool { return !q.audience.sees(cluster) })
	taken.clusters = slices.DeleteFunc(taken.clusters, q.audience.hidden)
	return taken
}

// hasSelector reports whether labels or fields restrict the answer.
func (q *query) hasSelector() bool {
	byLabel, byField := q.options.LabelSelector, q.options.FieldSelector
	return byLabel != nil && !byLabel.Empty() || byField != nil && !byField.Empty()
}

// concerns reports whether a cluster can be in the answer.
func (q *query) concerns(cluster string) bool {
	if only, exact := q.only(); exact && cluster != only {
		return false
	}
	return q.audience.sees(cluster)
}

// explain tells in headers how old each part is, and warns of what is missing.
func (h *Handler) explain(header http.Header, q *query) {
	notes := h.notes(q)
	header.Set(AgesHeader, notes.ages)
	if q.past != nil {
		header.Set(search.AsOfHeader, q.moment.Format(time.RFC3339Nano))
	}
	if text := h.leftOut(q); text != "" {
		notes.reasons = slices.Insert(notes.reasons, 0, text)
	}
	const most = 8
	for i, reason := range notes.reasons {
		if i == most {
			reason = fmt.Sprintf("the data of %d more clusters is incomplete or stale. For details, see the response header %s, which `kubectl -v=8` prints",
				len(notes.reasons)-most, AgesHeader)
		}
		if warning, err := utilnet.NewWarningHeader(299, "tripod", reason); err == nil {
			header.Add("Warning", warning)
		}
		if i == most {
			break
		}
	}
}

// notes are what an answer says about its own freshness.
type notes struct {
	ages    string
	reasons []string
}

func (h *Handler) notes(q *query) notes {
	var n notes
	var ages []string
	var forgotten []string
	if q.past != nil {
		forgotten = q.past.forgotten
	}
	for _, f := range h.config.View.standing([]schema.GroupVersionResource{q.resource.GroupVersionResource}, q.moment, forgotten) {
		if !q.concerns(f.Cluster) {
			continue
		}
		age := short(f.Age)
		if !f.Whole {
			age = "unknown"
		}
		ages = append(ages, f.Cluster+"="+age)
		if f.Reason != "" {
			n.reasons = append(n.reasons, fmt.Sprintf("cluster %s: %s", f.Cluster, f.Reason))
		}
	}
	n.ages = strings.Join(ages, ", ")
	return n
}

func (n notes) annotations() map[string]string {
	annotations := map[string]string{AgesAnnotation: n.ages}
	if len(n.reasons) > 0 {
		annotations[IncompleteAnnotation] = strings.Join(n.reasons, "; ")
	}
	return annotations
}

// refuse answers with a Status.
func refuse(w http.ResponseWriter, err error) {
	var known apierrors.APIStatus
	if !errors.As(err, &known) {
		known = apierrors.NewInternalError(err)
	}
	status := known.Status()
	status.TypeMeta = metav1.TypeMeta{Kind: "Status", APIVersion: "v1"}
	writeJSON(w, int(status.Code), "application/json", status)
}

func writeJSON(w http.ResponseWriter, code int, contentType string, value any) {
	body, err := json.Marshal(value)
	if err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
		return
	}
	w.Header().Set("Content-Type", contentType)
	w.WriteHeader(code)
	_, _ = w.Write(body) // the client is gone if this fails
}
