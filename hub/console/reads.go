package console

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"time"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	"tripod.dev/tripod/hub/api/endpoint"
	"tripod.dev/tripod/hub/audit"
)

const (
	// membersPath is judged as a list of the resource members, which every viewer may read.
	membersPath = "/apis/tripod.dev/v1alpha1/members"
	// certificatesPath is authorized as a get of the resource members, like the gRPC call.
	certificatesPath = membersPath + "/certificates"
	// regionsPath is authorized in the same way. It needs no quorum.
	regionsPath = membersPath + "/regions"
	// auditPath is judged as a route, which the role tripod:auditor may get.
	auditPath = "/audit/events"
)

// Reads serves the hub's members, their certificates, and this member's logs. It leaves the rest
// to next. Its place is behind the API server's authorization and audit.
func (c *Console) Reads(next http.Handler) http.Handler {
	reads := map[string]func(*http.Request) (any, error){
		membersPath:            func(r *http.Request) (any, error) { return readMessage(r, c.config.Members) },
		certificatesPath:       func(r *http.Request) (any, error) { return readMessage(r, c.config.Certificates) },
		regionsPath:            func(r *http.Request) (any, error) { return readMessage(r, c.config.Regions) },
		auditPath:              c.events,
		endpoint.MemberLogPath: func(*http.Request) (any, error) { return c.config.Log(), nil },
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if read := reads[r.URL.Path]; r.Method != http.MethodGet || read == nil {
			next.ServeHTTP(w, r)
		} else if found, err := read(r); err != nil {
			fail(w, err)
		} else {
			answer(w, found)
		}
	})
}

func readMessage[M proto.Message](r *http.Request, read func(context.Context) (M, error)) (any, error) {
	// A selector or a watch would be authorized as a different request. client-go adds the timeout.
	query, err := url.ParseQuery(r.URL.RawQuery)
	if query.Del("timeout"); err != nil || len(query) > 0 {
		return nil, refusal{http.StatusBadRequest, fmt.Errorf("endpoint %s accepts no query parameter other than \"timeout\"", r.URL.Path)}
	}
	message, err := read(r.Context())
	if err != nil {
		return nil, err
	}
	text, err := protojson.MarshalOptions{EmitDefaultValues: true}.Marshal(message)
	return json.RawMessage(text), err
}

func (c *Console) events(r *http.Request) (any, error) {
	query, err := auditQuery(r.URL.Query())
	if err != nil {
		return nil, refusal{http.StatusBadRequest, err}
	}
	return c.config.Audit(r.Context(), query)
}

func auditQuery(values url.Values) (query audit.Query, err error) {
	for name := range values {
		switch value := values.Get(name); name {
		case "user":
			query.User = value
		case "text":
			query.Text = value
		case "reads":
			query.Reads = value == "true"
		case "before":
			query.Before, err = time.Parse(time.RFC3339, value)
			if err != nil {
				return query, fmt.Errorf("the query parameter \"before\" is %q, which is not a valid time. Use a value such as 2026-11-21T18:00:00Z", value)
			}
		default:
			return query, fmt.Errorf("the audit log search has no parameter %q. The valid parameters are \"user\", \"text\", \"reads\" and \"before\"", name)
		}
	}
	return query, nil
}
