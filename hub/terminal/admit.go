package terminal

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"net/http"
	"strings"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apiserver/pkg/audit"
	"k8s.io/apiserver/pkg/endpoints/request"
	"k8s.io/streaming/pkg/httpstream"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// Labels by which the hub finds its sessions.
const (
	// labelOpen is on a session until it has ended, with a hash of the user.
	labelOpen = "terminal.tripod.dev/open"
	// labelDebugger is on the sessions in a container that a person has added, with a hash of both.
	labelDebugger = "terminal.tripod.dev/debugger"
)

// mostWaiting bounds the requests of one person that wait for approval.
const mostWaiting = 10

func hashOf(values ...any) string {
	text, _ := json.Marshal(values) // strings and API types
	sum := sha256.Sum256(text)
	return hex.EncodeToString(sum[:16])
}

func debuggerOf(spec v1alpha1.TerminalSessionSpec) string {
	return hashOf(spec.User, spec.Impersonator, spec.Cluster, spec.Namespace, spec.Pod, spec.Container)
}

// sameRequest passes over the name of a new container, which kubectl draws anew at each try.
func sameRequest(a, b v1alpha1.TerminalSessionSpec) bool {
	if a.Debugger != "" {
		a.Container = b.Container
	}
	return hashOf(a) == hashOf(b)
}

func newObject(spec v1alpha1.TerminalSessionSpec) *v1alpha1.TerminalSession {
	return &v1alpha1.TerminalSession{
		ObjectMeta: metav1.ObjectMeta{Name: "t-" + strings.ToLower(rand.Text()[:10]), Labels: map[string]string{labelOpen: hashOf(spec.User)}},
		Spec:       spec,
	}
}

// admit returns a session that has begun, or why there is none.
func (t *Terminals) admit(r *http.Request, cluster string, way v1alpha1.TerminalWay, info *request.RequestInfo,
	policies []v1alpha1.TerminalPolicy) (*session, error) {
	ctx := r.Context()
	person, _ := request.UserFrom(ctx) // the gateway passes nobody without a name
	spec := v1alpha1.TerminalSessionSpec{User: person.GetName(), Impersonator: t.impersonator(ctx), Cluster: cluster, Way: way}
	if err := readRequest(r, info, &spec); err != nil {
		return nil, err
	}
	var added *v1alpha1.TerminalSession
	if way == v1alpha1.WayAttach {
		if added = t.debugSession(ctx, spec); added != nil {
			spec.Way, spec.Image = v1alpha1.WayDebug, added.Spec.Image
		}
	}
	rule, err := decide(policies, person.GetGroups(), &spec)
	if err != nil {
		return nil, err
	}
	object := newObject(spec)
	switch {
	case added != nil && added.Status.Approver != "":
		object.Status.Approver, object.Status.ApprovedAt = added.Status.Approver, added.Status.ApprovedAt
	case spec.Approval != nil:
		if object, err = t.approved(ctx, spec); err != nil {
			return nil, err
		}
	}
	if added != nil {
		object.Labels[labelDebugger] = debuggerOf(spec)
		// Attaching again does not make the time longer.
		object.Spec.MaxDuration.Duration = min(spec.MaxDuration.Duration, max(timeLeft(added).Round(time.Second), time.Second))
	}
	if way == v1alpha1.WayDebug {
		writeDebugger(r, object)
	}
	shows := way == v1alpha1.WayExec || way == v1alpha1.WayAttach
	if shows && !httpstream.IsUpgradeRequest(r) {
		return nil, apierrors.NewBadRequest(
			"the terminal policy allows this request, but exec and attach need a streaming connection: retry with an upgrade to WebSocket or SPDY")
	}
	s := &session{terminals: t, object: object, person: person, shows: shows, mayGoUnrecorded: rule.Unrecorded == v1alpha1.PermissionAllowed}
	return s, s.begin(ctx)
}

// debugSession is the session in which the person has lately added the container. It is nil if none
// is known, or if a second person has ended a session in that container.
func (t *Terminals) debugSession(ctx context.Context, spec v1alpha1.TerminalSessionSpec) (added *v1alpha1.TerminalSession) {
	sessions, _ := t.list(ctx, client.MatchingLabels{labelDebugger: debuggerOf(spec)}) // without an answer it is an Attach
	for _, object := range sessions {
		if object.Status.EndedBy != "" {
			return nil
		}
		if object.Spec.Debugger != "" && object.Status.StartedAt != nil && timeLeft(&object) > 0 {
			added = &object
		}
	}
	return added
}

// timeLeft is that of a session that has begun.
func timeLeft(o *v1alpha1.TerminalSession) time.Duration {
	return o.Spec.MaxDuration.Duration - time.Since(o.Status.StartedAt.Time)
}

func (t *Terminals) list(ctx context.Context, options ...client.ListOption) ([]v1alpha1.TerminalSession, error) {
	ctx, cancel := context.WithTimeout(ctx, apiPatience)
	defer cancel()
	var list v1alpha1.TerminalSessionList
	err := t.config.API.List(ctx, &list, options...)
	return list.Items, err
}

// approved returns the approved session of this very request. Else the error names the session that
// waits, which is made if there is none.
func (t *Terminals) approved(ctx context.Context, spec v1alpha1.TerminalSessionSpec) (*v1alpha1.TerminalSession, error) {
	open, err := t.list(ctx, client.MatchingLabels{labelOpen: hashOf(spec.User)})
	if err != nil {
		return nil, unavailable("terminal policy rule %s requires an approval, but the hub could not look up approvals (%v). Try again",
			spec.Rule, err)
	}
	var pending *v1alpha1.TerminalSession
	var related []string // kubectl cp runs two commands, and hides the refusal of the first
	waiting := 0
	for _, object := range open {
		if object.Status.Phase == v1alpha1.TerminalRunning || lapsed(&object, time.Now()) {
			continue
		}
		switch waiting++; {
		case !sameRequest(object.Spec, spec):
			if o := object.Spec; object.Status.Phase == v1alpha1.TerminalPending && o.Cluster == spec.Cluster && o.Namespace == spec.Namespace && o.Pod == spec.Pod {
				related = append(related, object.Name)
			}
		case object.Status.Phase == v1alpha1.TerminalApproved:
			object.Spec = spec
			return &object, nil
		default:
			pending = &object
		}
	}
	if pending == nil && waiting >= mostWaiting {
		return nil, forbidden("the request was refused, because %d terminal sessions of user %s are already waiting for approval. "+
			"Have some approved or ended, or let them expire", waiting, spec.User)
	}
	if pending == nil {
		pending = newObject(spec)
		pending.Status.Phase = v1alpha1.TerminalPending
		if err := t.store(ctx, pending); err != nil {
			return nil, unavailable("terminal policy rule %s requires an approval, but the hub could not store the approval request (%v). Try again",
				spec.Rule, err)
		}
	}
	audit.AddAuditAnnotation(ctx, v1alpha1.AnnotationTerminalSession, pending.Name)
	waits := forbidden("terminal session %[1]s requires approval by a second user. "+
		"Ask an approver to run `tripodctl terminal approve %[1]s`, and then run the same command again",
		pending.Name)
	if len(related) > 0 {
		waits.ErrStatus.Message += ". Your other sessions for this pod are also waiting for approval: " + strings.Join(related, ", ")
	}
	waits.ErrStatus.Details = &metav1.StatusDetails{Causes: []metav1.StatusCause{{Type: v1alpha1.CauseTerminalApproval, Message: pending.Name}}}
	return nil, waits
}

// lapsed reports whether a request has waited too long for its approval, or an approval for its use.
func lapsed(object *v1alpha1.TerminalSession, now time.Time) bool {
	since := object.CreationTimestamp
	if object.Status.ApprovedAt != nil {
		since = *object.Status.ApprovedAt
	}
	return object.Spec.Approval == nil || object.Spec.Approval.ValidFor == nil || now.Sub(since.Time) > object.Spec.Approval.ValidFor.Duration
}

// store creates a session, or updates the version that was read.
func (t *Terminals) store(ctx context.Context, object *v1alpha1.TerminalSession) error {
	ctx, cancel := context.WithTimeout(ctx, apiPatience)
	defer cancel()
	if object.ResourceVersion == "" {
		return t.config.API.Create(ctx, object)
	}
	return t.config.API.Update(ctx, object)
}
