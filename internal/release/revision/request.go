package revision

import (
	"encoding/json"
	"fmt"
	"strings"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// AnnotationDeployUnreleased with the value "true" allows the removal of spec.release from a Placement that has
// unreleased changes.
const AnnotationDeployUnreleased = "tripod.dev/deploy-unreleased"

// ReasonReleaseBlocked means that an error in spec.resources prevents the release of new changes.
const ReasonReleaseBlocked = "ReleaseBlocked"

// Request is the value of v1alpha1.AnnotationReleaseRequest.
type Request struct {
	// ID must differ from that of the previous request.
	ID string `json:"id"`
	// Revision is the revision to release. Zero means the current templates.
	Revision int64 `json:"revision,omitempty"`
	// SkipUnavailable lets the release pass clusters that are disconnected or under maintenance.
	SkipUnavailable bool `json:"skipUnavailable,omitempty"`
}

// RequestOf returns a Placement's request. The result is the zero value if there is no valid request.
func RequestOf(p *v1alpha1.Placement) (Request, error) {
	var r Request
	text := p.Annotations[v1alpha1.AnnotationReleaseRequest]
	decoder := json.NewDecoder(strings.NewReader(text))
	decoder.DisallowUnknownFields()
	if text != "" && (decoder.Decode(&r) != nil || r.ID == "" || len(r.ID) > 64) {
		return Request{}, fmt.Errorf(`the annotation %s must be JSON such as {"id":"build-42","revision":3}, with an id of 1 to 64 characters`,
			v1alpha1.AnnotationReleaseRequest)
	}
	return r, nil
}
