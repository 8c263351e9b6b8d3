package view

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// listMeta is a ListMeta with annotations.
type listMeta struct {
	ResourceVersion string            `json:"resourceVersion,omitempty"`
	Continue        string            `json:"continue,omitempty"`
	Remaining       *int64            `json:"remainingItemCount,omitempty"`
	Annotations     map[string]string `json:"annotations,omitempty"`
}

// token is a continue token. All pages say the version of the first, and show the state at
// that version for as long as a watch from it would be served; later that of their own time.
type token struct {
	Version uint64 `json:"v"`
	After   place  `json:"a"`
	// Remaining is the count of the first page, less the objects sent since.
	Remaining int64 `json:"r,omitempty"`
	// Moment is that of a list of the past.
	Moment string `json:"m,omitempty"`
}

func (t token) String() string {
	encoded, err := json.Marshal(t)
	if err != nil {
		panic(err) // a struct of strings and a number
	}
	return base64.RawURLEncoding.EncodeToString(encoded)
}

func parseToken(s string) (token, error) {
	var t token
	decoded, err := base64.RawURLEncoding.DecodeString(s)
	if err == nil {
		err = json.Unmarshal(decoded, &t)
	}
	if err != nil {
		return token{}, apierrors.NewBadRequest("the continue token was not issued by the hub's multi-cluster view. List again without it")
	}
	return t, nil
}

func (h *Handler) list(w http.ResponseWriter, r *http.Request, q *query) error {
	objects, meta, err := h.page(q)
	if err != nil {
		return err
	}
	if q.form != formTable {
		return streamList(w, r, q, objects, meta)
	}
	table, err := h.table(r.Context(), q, objects, true)
	if err != nil {
		return err
	}
	table.ResourceVersion, table.Continue, table.RemainingItemCount = meta.ResourceVersion, meta.Continue, meta.Remaining
	text, err := json.Marshal(table)
	if err != nil {
		return fmt.Errorf("cannot encode a table of %s: %w", q.resource.Resource, err)
	}
	send(w, r, text)
	return nil
}

// page reads what one list request asks for.
func (h *Handler) page(q *query) ([]*object, listMeta, error) {
	if err := h.checkExact(q); err != nil {
		return nil, listMeta{}, err
	}
	from, taken := q.from, q.snapshot()
	switch {
	case q.past != nil:
		from.Version, from.Moment = taken.version, q.moment.Format(time.RFC3339Nano)
	case from.Version == 0:
		from.Version = taken.version
	case !h.lentAfter(q, from.Version):
		q.collection.rewind(taken, from.Version)
	}
	meta := listMeta{ResourceVersion: strconv.FormatUint(from.Version, 10), Annotations: h.notes(q).annotations()}
	var objects []*object
	taken.walk(from.After, q.namespace(), func(o *object) bool {
		if !q.matches(o) {
			return true
		}
		if limit := q.options.Limit; limit > 0 && int64(len(objects)) == limit {
			meta.Continue, meta.Remaining = q.nextPage(taken, from, objects[len(objects)-1])
			return false
		}
		objects = append(objects, o)
		return true
	})
	return objects, meta, nil
}

// nextPage returns the token after a full page. Like an API server, the view counts the
// remaining objects only for a list without selectors.
func (q *query) nextPage(taken snapshot, from token, last *object) (next string, remaining *int64) {
	from.After = place{last.cluster, last.key.Namespace, last.key.Name}
	if q.hasSelector() {
		return from.String(), nil
	}
	if q.options.Continue == "" {
		from.Remaining = int64(taken.count(q.namespace()))
	}
	from.Remaining = max(from.Remaining-q.options.Limit, 1)
	return from.String(), &from.Remaining
}

// checkExact refuses a list at one exact version: the view holds the newest only.
func (h *Handler) checkExact(q *query) error {
	if q.options.ResourceVersionMatch != metav1.ResourceVersionMatchExact || q.options.Continue != "" {
		return nil
	}
	if q.options.ResourceVersion == strconv.FormatUint(h.config.View.sequence.Load(), 10) {
		return nil
	}
	return apierrors.NewResourceExpired("the hub's multi-cluster view can only list the latest resourceVersion. List without resourceVersionMatch=Exact")
}

// streamList unpacks and sends one object at a time.
func streamList(w http.ResponseWriter, r *http.Request, q *query, objects []*object, meta listMeta) error {
	kind, apiVersion := q.resource.Kind+"List", q.resource.GroupVersion().String()
	if q.form == formMetadata {
		kind, apiVersion = "PartialObjectMetadataList", "meta.k8s.io/v1"
	}
	encoded, err := json.Marshal(meta)
	if err != nil {
		return fmt.Errorf("cannot encode list metadata: %w", err)
	}
	size := 0
	for _, o := range objects {
		size += int(o.size)
	}
	body, end := openBody(w, r, size)
	defer end()
	_, _ = fmt.Fprintf(body, `{"kind":%q,"apiVersion":%q,"metadata":%s,"items":[`, kind, apiVersion, encoded)
	var item []byte
	for i, o := range objects {
		if item = o.as(q.form, item); i < len(objects)-1 {
			item = append(item, ',')
		}
		if _, err := body.Write(item); err != nil {
			return nil // the client is gone
		}
	}
	_, _ = io.WriteString(body, "]}")
	return nil
}
