package terminal

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apiserver/pkg/audit"
	"k8s.io/apiserver/pkg/authentication/user"
	"k8s.io/client-go/util/retry"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

const (
	// lookEvery is how soon a session ends after a second person's word, or a change of the policy.
	lookEvery = 500 * time.Millisecond
	// vouchEvery is how often new output is made durable and entered in the audit log.
	vouchEvery = 5 * time.Second
	// blindLimit is how long a session goes on that nobody could end, because this member reaches no majority.
	blindLimit = 15 * time.Second
)

// session is a request on its way to a pod. The request's goroutine begins it; supervise ends it.
type session struct {
	terminals *Terminals
	// object does not change after begin; stored says whether the hub has it, claimed whether it had it before.
	object  *v1alpha1.TerminalSession
	stored  atomic.Bool
	claimed bool
	person  user.Info
	auditID types.UID
	// shows is true if the connection carries a program's output.
	shows, mayGoUnrecorded bool
	// recording is nil if none could be begun.
	recording *recording
	// over takes the first reason for the end.
	over chan string

	mu         sync.Mutex
	tap        *tap
	unrecorded string
	// answer is the status of the cluster's answer; 0 until there is one.
	answer int
	// exit describes how the program ended, once the cluster has reported it.
	exit string
	// pipedBytes counts the input of a session without a terminal.
	pipedBytes atomic.Int64
}

// begin makes the session known to the hub, the disk and the audit log before the cluster hears of it.
func (s *session) begin(ctx context.Context) error {
	t, status := s.terminals, &s.object.Status
	if !t.enter(s.object.Name) {
		return forbidden("the approval of terminal session %s is in use by another connection: run the command again to request a new approval", s.object.Name)
	}
	s.over, s.claimed = make(chan string, 1), s.object.ResourceVersion != ""
	s.auditID, _ = audit.AuditIDFrom(ctx)
	status.Phase, status.Member, status.StartedAt = v1alpha1.TerminalRunning, t.config.Member, new(metav1.Now())
	err := t.store(ctx, s.object)
	if s.stored.Store(err == nil); err != nil && s.claimed {
		t.leave(s.object.Name)
		return forbidden("terminal session %s is approved, but the hub could not record its start (%v): run the command again", s.object.Name, err)
	}
	if err = s.missed("the TerminalSession cannot be stored", err); err == nil {
		s.recording, err = t.recordings.create(ctx, s.object)
		err = s.missed("the recording cannot be started", err)
	}
	if err == nil {
		err = s.missed("auditing failed", s.vouch(stageBegin, ""))
	}
	if err != nil {
		s.withdraw(context.WithoutCancel(ctx))
		t.leave(s.object.Name)
		return unavailable("terminal policy rule %s forbids unrecorded sessions, so try another hub member. On member %s, %v",
			s.object.Spec.Rule, t.config.Member, err)
	}
	if !s.stored.Load() {
		status.Unrecorded = s.unrecorded
		t.postpone(s.object)
	}
	outcome := "recorded"
	if s.unrecorded != "" {
		outcome = "unrecorded"
	}
	t.requests.WithLabelValues(outcome).Inc()
	audit.AddAuditAnnotation(ctx, v1alpha1.AnnotationTerminalSession, s.object.Name)
	return nil
}

// missed notes that something is not recorded, and returns an error if the session must not go on so.
func (s *session) missed(what string, err error) error {
	if err == nil {
		return nil
	}
	err = fmt.Errorf("%s: %w", what, err)
	if !s.mayGoUnrecorded {
		return err
	}
	s.mu.Lock()
	first := s.unrecorded == ""
	s.unrecorded = cmp.Or(s.unrecorded, err.Error())
	s.mu.Unlock()
	if first {
		s.terminals.config.Logger.Warn("a terminal session continues with an incomplete recording", "session", s.object.Name, "error", err)
	}
	return nil
}

// serve returns when the connection is over and the session has ended.
func (s *session) serve(r *http.Request, pass Pass) {
	ctx, cut := context.WithCancel(r.Context())
	var supervisor sync.WaitGroup
	defer supervisor.Wait()
	defer cut()
	supervisor.Go(func() {
		defer s.terminals.leave(s.object.Name)
		reason := s.supervise(ctx)
		s.mu.Lock()
		tap := s.tap
		s.mu.Unlock()
		if tap != nil {
			tap.end("terminal session " + s.object.Name + " has ended: " + reason)
		} else {
			cut()
		}
		s.finish(context.WithoutCancel(ctx), reason)
	})
	var as user.Info
	if name := s.object.Spec.As; name != "" {
		as = &user.DefaultInfo{Name: name}
	}
	pass(r.WithContext(ctx), as, func(response *http.Response) error { return s.answered(ctx, response) })
}

func (s *session) end(reason string) {
	select {
	case s.over <- reason:
	default:
	}
}

// answered puts the tap between the cluster and the person.
func (s *session) answered(ctx context.Context, response *http.Response) (err error) {
	if s.object.Spec.Debugger != "" && response.StatusCode == http.StatusOK {
		// Before kubectl learns of its container, and attaches.
		s.update(ctx, func(o *v1alpha1.TerminalSession) {
			metav1.SetMetaDataLabel(&o.ObjectMeta, labelDebugger, debuggerOf(o.Spec))
		})
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.answer = response.StatusCode; !s.shows || s.answer != http.StatusSwitchingProtocols {
		return nil
	}
	connection, upgraded := response.Body.(io.ReadWriteCloser)
	speech, err := protocolOf(response.Header)
	if err != nil || !upgraded {
		return errors.Join(errors.New("the cluster's response cannot be recorded"), err)
	}
	s.tap = &tap{cluster: connection, protocol: speech, session: s}
	if s.object.Spec.TTY {
		s.tap.greeting = fmt.Sprintf("Terminal session %s is recorded, and ends after %s.\r\n", s.object.Name, s.object.Spec.MaxDuration.Duration)
	}
	response.Body = s.tap
	return nil
}

// record is called before data is passed on. An error ends the session.
func (s *session) record(c channel, data []byte) error {
	switch c {
	case channelInput:
		if s.pipedBytes.Add(int64(len(data))); s.object.Spec.PipedInput != v1alpha1.PipedInputRecorded {
			return nil // what is typed at a terminal may be a password
		}
	case channelStatus:
		s.mu.Lock()
		s.exit = describeExit(data)
		s.mu.Unlock()
	}
	if s.recording == nil {
		return nil
	}
	return s.missed("the recording cannot be written", s.recording.add(c, data))
}

// supervise returns why the session ends.
func (s *session) supervise(ctx context.Context) string {
	spec := s.object.Spec
	// No call of the API outlasts the session's time.
	ctx, cancel := context.WithTimeoutCause(ctx, spec.MaxDuration.Duration, fmt.Errorf("the session's time limit of %s was reached", spec.MaxDuration.Duration))
	defer cancel()
	look, vouch := time.NewTicker(lookEvery), time.NewTicker(vouchEvery)
	defer look.Stop()
	defer vouch.Stop()
	for seen := time.Now(); ; {
		var err error
		select {
		case reason := <-s.over:
			if ctx.Err() == nil { // else the proxy has closed the connection, and ctx knows why
				return reason
			}
		case <-s.terminals.stopping:
			return "hub member " + s.terminals.config.Member + " is shutting down"
		case <-ctx.Done():
			if err = context.Cause(ctx); errors.Is(err, context.Canceled) {
				return reasonClosed
			}
		case <-vouch.C:
			err = s.missed("recording failed", s.vouch(stageOutput, ""))
		case <-look.C:
			err = errors.Join(s.stillAllowed(ctx), s.stillWanted(ctx, &seen))
		}
		if err != nil {
			return err.Error()
		}
	}
}

const reasonClosed = "the connection was closed"

// stillAllowed judges by the policies of now. Policies that cannot be read change nothing.
func (s *session) stillAllowed(ctx context.Context) error {
	spec := s.object.Spec
	policies, err := s.terminals.config.Policies(ctx)
	if err != nil || len(governing(policies, spec.Cluster)) == 0 {
		return nil
	}
	if _, err := decide(policies, s.person.GetGroups(), &spec); err != nil || spec.Approval != nil && s.object.Status.Approver == "" {
		return errors.New("the terminal policy no longer allows this session")
	}
	return nil
}

// stillWanted reads whether a second person has ended the session. seen is when that was last known.
func (s *session) stillWanted(ctx context.Context, seen *time.Time) error {
	ctx, cancel := context.WithTimeout(ctx, apiPatience)
	defer cancel()
	var now v1alpha1.TerminalSession
	switch err := s.terminals.config.API.Get(ctx, client.ObjectKeyFromObject(s.object), &now); {
	case err != nil && !s.stored.Load():
		return nil // it waits in the backlog
	case apierrors.IsNotFound(err):
		return errors.New("the session's TerminalSession was deleted")
	case err != nil && time.Since(*seen) > blindLimit:
		return s.missed("the hub cannot check whether the session is still permitted", err)
	case err != nil:
		return nil
	}
	s.stored.Store(true)
	if *seen = time.Now(); now.Status.EndedBy != "" || now.Status.Phase != v1alpha1.TerminalRunning {
		return errors.New(cmp.Or(now.Status.Reason, "the TerminalSession object is no longer marked as running"))
	}
	return nil
}

// finish closes the recording, and enters its digest in the audit log and in the object.
func (s *session) finish(ctx context.Context, reason string) {
	s.mu.Lock()
	answer, exit := s.answer, s.exit
	s.mu.Unlock()
	// Only a refusal proves that nothing has run. A Tunnel's may be the pod's own answer.
	refused := answer/100 == 4 && s.object.Spec.Way != v1alpha1.WayTunnel
	if reason == reasonClosed && answer != http.StatusSwitchingProtocols {
		if reason = "the cluster did not respond to the request"; answer != 0 {
			reason = fmt.Sprintf("the cluster responded with HTTP status %d %s", answer, http.StatusText(answer))
		}
	}
	if reason == reasonClosed && exit != "" {
		reason = exit
	}
	if s.recording != nil {
		if s.object.Spec.PipedInput != "" {
			s.recording.mark(fmt.Sprintf("input: %d bytes, %s", s.pipedBytes.Load(), strings.ToLower(string(s.object.Spec.PipedInput))))
		}
		s.recording.close(reason)
	}
	if err := s.vouch(stageEnd, reason); err != nil {
		s.terminals.config.Logger.Error("cannot write the end of a terminal session to its recording or the audit log", "session", s.object.Name, "error", err)
	}
	if refused {
		s.withdraw(ctx)
		return
	}
	ended := s.object.DeepCopy()
	conclude(ended, reason)
	s.mu.Lock()
	ended.Status.Unrecorded = s.unrecorded
	s.mu.Unlock()
	if s.recording != nil {
		ended.Status.Recording = new(s.recording.state())
	}
	if !s.stored.Load() || s.terminals.report(ctx, ended) != nil {
		s.terminals.postpone(ended)
	}
}

// withdraw takes back a session in which nothing has run. Its approval stays good: kubectl asks
// again with SPDY when a cluster refuses WebSocket.
func (s *session) withdraw(ctx context.Context) {
	if s.recording != nil {
		s.recording.close("")
		s.terminals.recordings.remove(s.object.Name)
	}
	_ = os.Remove(s.terminals.backlogPath(s.object.Name)) // most sessions have none
	switch {
	case s.claimed:
		s.update(ctx, func(o *v1alpha1.TerminalSession) {
			if o.Status.EndedBy != "" {
				conclude(o, "")
			} else if o.Status.Phase == v1alpha1.TerminalRunning {
				o.Status.Phase, o.Status.Member, o.Status.StartedAt = v1alpha1.TerminalApproved, "", nil
			}
		})
	case s.stored.Load():
		ctx, cancel := context.WithTimeout(ctx, apiPatience)
		defer cancel()
		_ = s.terminals.config.API.Delete(ctx, s.object.DeepCopy()) // the sweep ends one that stays
	}
}

// update changes the stored object. After a failure the sweep ends the session.
func (s *session) update(ctx context.Context, change func(*v1alpha1.TerminalSession)) {
	if !s.stored.Load() {
		return
	}
	_, err := s.terminals.change(ctx, s.object.Name, func(o *v1alpha1.TerminalSession) error { change(o); return nil })
	if client.IgnoreNotFound(err) != nil {
		s.terminals.config.Logger.Warn("cannot update a terminal session in the hub", "session", s.object.Name, "error", err)
	}
}

// change reads, edits and writes a session.
func (t *Terminals) change(ctx context.Context, name string, edit func(*v1alpha1.TerminalSession) error,
	options ...client.UpdateOption) (object *v1alpha1.TerminalSession, refusal error) {
	ctx, cancel := context.WithTimeout(ctx, apiPatience)
	defer cancel()
	err := retry.RetryOnConflict(retry.DefaultRetry, func() error {
		object = &v1alpha1.TerminalSession{}
		if err := t.config.API.Get(ctx, client.ObjectKey{Name: name}, object); err != nil {
			return err
		}
		if refusal = edit(object); refusal != nil {
			return nil
		}
		return t.config.API.Update(ctx, object, options...)
	})
	return object, cmp.Or(refusal, err)
}

// conclude makes a session Ended. A second person's reason stays.
func conclude(o *v1alpha1.TerminalSession, reason string) {
	delete(o.Labels, labelOpen)
	o.Status.Phase, o.Status.EndedAt, o.Status.Reason = v1alpha1.TerminalEnded, new(metav1.Now()), cmp.Or(o.Status.Reason, reason)
}

// enter is false if this member serves the session already.
func (t *Terminals) enter(name string) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	_, taken := t.open[name]
	if !taken {
		t.open[name] = make(chan struct{})
	}
	return !taken
}

func (t *Terminals) leave(name string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	close(t.open[name])
	delete(t.open, name)
}

func (t *Terminals) serves(name string) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.open[name] != nil
}
