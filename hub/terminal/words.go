package terminal

import (
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"slices"
	"strings"
	"time"
	"unicode"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apiserver/pkg/audit"
	"k8s.io/apiserver/pkg/authentication/serviceaccount"
	"k8s.io/apiserver/pkg/authentication/user"
	"k8s.io/apiserver/pkg/endpoints/request"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// mostReasonBytes bounds the reason of a word.
const mostReasonBytes = 1024

// Serve answers the subresources of TerminalSessions, behind authentication and authorization, and
// returns false for any other request.
func (t *Terminals) Serve(w http.ResponseWriter, r *http.Request) bool {
	info, known := request.RequestInfoFrom(r.Context())
	if !known || info.Resource != "terminalsessions" || info.APIGroup != v1alpha1.GroupVersion.Group || info.Namespace != "" {
		return false
	}
	var err error
	switch sub := info.Subresource; {
	case sub == v1alpha1.SubresourceLog && info.Verb == "get":
		err = t.serveLog(w, r, info.Name)
	case (sub == v1alpha1.SubresourceApprove || sub == v1alpha1.SubresourceEnd) && info.Verb == "create":
		err = t.serveWord(w, r, info)
	default:
		return false
	}
	if err != nil {
		refuse(w, err)
	}
	return true
}

func (t *Terminals) serveWord(w http.ResponseWriter, r *http.Request, info *request.RequestInfo) error {
	var word v1alpha1.TerminalWord
	err := json.NewDecoder(io.LimitReader(r.Body, 8*mostReasonBytes)).Decode(&word)
	// The reason is shown on the terminal of the person whose session ends.
	if err != nil && !errors.Is(err, io.EOF) || len(word.Reason) > mostReasonBytes || strings.ContainsFunc(word.Reason, unicode.IsControl) {
		return apierrors.NewBadRequest(`the request body must be empty, or {"reason":"…"} with one line of at most 1024 bytes`)
	}
	ctx := r.Context()
	if t.impersonator(ctx) != "" {
		return forbidden("a terminal session must be approved or ended with your own credentials: omit --as")
	}
	var options []client.UpdateOption
	if r.URL.Query().Has("dryRun") {
		options = append(options, client.DryRunAll)
	}
	person, _ := request.UserFrom(ctx)
	audit.AddAuditAnnotations(ctx, v1alpha1.AnnotationTerminalSession, info.Name, annotationReason, word.Reason)
	object, err := t.change(ctx, info.Name, func(o *v1alpha1.TerminalSession) error {
		if info.Subresource == v1alpha1.SubresourceApprove {
			return approve(o, person, time.Now())
		}
		return endFor(o, person, word.Reason)
	}, options...)
	if err != nil {
		return err
	}
	object.SetGroupVersionKind(v1alpha1.GroupVersion.WithKind("TerminalSession"))
	answer(w, http.StatusOK, object)
	return nil
}

func conflict(o *v1alpha1.TerminalSession, why string) error {
	return failure(http.StatusConflict, metav1.StatusReasonConflict, "terminal session %s %s", o.Name, why)
}

func approve(o *v1alpha1.TerminalSession, person user.Info, now time.Time) error {
	name := person.GetName()
	switch {
	case o.Status.Phase != v1alpha1.TerminalPending:
		return conflict(o, "is not waiting for approval. Its phase is "+string(o.Status.Phase))
	case lapsed(o, now):
		return conflict(o, "has expired and can no longer be approved. The user must request a new session")
	case name == o.Spec.User || name == o.Spec.Impersonator:
		return forbidden("user %s requested terminal session %s, so a different user must approve it", name, o.Name)
	case strings.HasPrefix(name, serviceaccount.ServiceAccountUsernamePrefix):
		return forbidden("a service account cannot approve a terminal session: a user must approve it")
	}
	groups := o.Spec.Approval.Groups
	if len(groups) > 0 && !slices.ContainsFunc(person.GetGroups(), func(group string) bool { return slices.Contains(groups, group) }) {
		return forbidden("you cannot approve this session, because terminal policy rule %s accepts approvals only from the groups %s",
			o.Spec.Rule, strings.Join(groups, ", "))
	}
	o.Status.Phase, o.Status.Approver, o.Status.ApprovedAt = v1alpha1.TerminalApproved, name, &metav1.Time{Time: now}
	return nil
}

// endFor leaves a session Running until its member has cut the connection.
func endFor(o *v1alpha1.TerminalSession, person user.Info, reason string) error {
	if o.Status.Phase == v1alpha1.TerminalEnded {
		return conflict(o, "has ended already: "+o.Status.Reason)
	}
	if o.Status.EndedBy == "" {
		o.Status.EndedBy, o.Status.Reason = person.GetName(), strings.TrimSuffix("ended by "+person.GetName()+": "+reason, ": ")
	}
	if o.Status.Phase != v1alpha1.TerminalRunning {
		conclude(o, "")
	}
	return nil
}
