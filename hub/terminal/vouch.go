package terminal

import (
	"encoding/json"
	"errors"
	"strconv"

	authenticationv1 "k8s.io/api/authentication/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	auditinternal "k8s.io/apiserver/pkg/apis/audit"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// Values of v1alpha1.AnnotationTerminalStage.
const (
	stageBegin  = "begin"
	stageOutput = "output"
	stageEnd    = "end"
)

// Annotations of audit events, beside those of package v1alpha1.
const (
	annotationRequest    = "terminal.tripod.dev/request"
	annotationApprover   = "terminal.tripod.dev/approver"
	annotationReason     = "terminal.tripod.dev/reason"
	annotationUnrecorded = "terminal.tripod.dev/unrecorded"
	annotationRefusal    = "terminal.tripod.dev/refusal"
)

// vouch makes the recording durable and enters its length and digest in the audit log, whose chain
// and signatures then cover it. The audit policy has no say in this. Output that has not grown is not entered again.
func (s *session) vouch(stage, reason string) (err error) {
	annotations := map[string]string{v1alpha1.AnnotationTerminalSession: s.object.Name, v1alpha1.AnnotationTerminalStage: stage}
	grown := false
	if s.recording != nil {
		var state v1alpha1.TerminalRecording
		state, grown, err = s.recording.sync()
		annotations[v1alpha1.AnnotationTerminalBytes], annotations[v1alpha1.AnnotationTerminalDigest] = strconv.FormatInt(state.Bytes, 10), state.Digest
	}
	event := &auditinternal.Event{
		Level: auditinternal.LevelMetadata, AuditID: s.auditID, Stage: auditinternal.StageResponseStarted, Verb: "record",
		RequestURI: "/apis/" + v1alpha1.GroupVersion.String() + "/terminalsessions/" + s.object.Name,
		User:       authenticationv1.UserInfo{Username: s.person.GetName(), Groups: s.person.GetGroups()},
		ObjectRef:  &auditinternal.ObjectReference{APIGroup: v1alpha1.GroupVersion.Group, Resource: "terminalsessions", Name: s.object.Name},

		RequestReceivedTimestamp: metav1.NewMicroTime(s.object.Status.StartedAt.Time), StageTimestamp: metav1.NowMicro(), Annotations: annotations,
	}
	switch stage {
	case stageBegin:
		spec, _ := json.Marshal(s.object.Spec) // an API type
		annotations[annotationRequest], annotations[annotationApprover] = string(spec), s.object.Status.Approver
	case stageOutput:
		if !grown {
			return err
		}
	case stageEnd:
		event.Stage, annotations[annotationReason] = auditinternal.StageResponseComplete, reason
	}
	s.mu.Lock()
	if s.unrecorded != "" {
		annotations[annotationUnrecorded] = s.unrecorded
	}
	s.mu.Unlock()
	if !s.terminals.config.Audit.ProcessEvents(event) {
		return errors.Join(err, errors.New("the session could not be written to the audit log. See the hub member's log"))
	}
	return err
}
