// Package terminal holds exec, attach, debug and tunnels through the gateway to the
// TerminalPolicies, and records what they show. See DESIGN.md.
package terminal

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apiserver/pkg/audit"
	"k8s.io/apiserver/pkg/authentication/user"
	"k8s.io/apiserver/pkg/endpoints/request"
	"k8s.io/apiserver/pkg/storage/value"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// Config of Terminals. Zero values have the defaults said here.
type Config struct {
	// Member is this hub member's name.
	Member string
	// Policies are all TerminalPolicies in order of name, as this member has them. It must work
	// without a majority. CatchUp tries briefly to make them the newest; optional.
	Policies func(ctx context.Context) ([]v1alpha1.TerminalPolicy, error)
	CatchUp  func(ctx context.Context)
	// API is the hub's, with the hub's own rights.
	API client.Client
	// Audit is this member's chained log.
	Audit audit.Sink
	// Impersonator names the sender of a request in another user's name. Optional.
	Impersonator func(ctx context.Context) string
	// Peer asks another member's API, with this member's certificate. The URL has no host.
	Peer func(member string, r *http.Request) (*http.Response, error)
	// Folder keeps the recordings, encrypted with Keys: MaxBytes of them (1 GiB), each for MaxAge (30 days).
	Folder   string
	Keys     value.Transformer
	MaxBytes int64
	MaxAge   time.Duration
	// Registerer takes metrics. Optional.
	Registerer prometheus.Registerer
	Logger     *slog.Logger
}

// apiPatience bounds one call of the hub's API.
const apiPatience = 5 * time.Second

// Terminals is safe for concurrent use. Run it while it serves.
type Terminals struct {
	config     Config
	recordings *recordings
	requests   *prometheus.CounterVec
	// stopping is closed when Run ends.
	stopping chan struct{}

	mu sync.Mutex
	// open are the sessions that this member serves, each with a channel that is closed after its end.
	open map[string]chan struct{}
	// ungoverned cut the connections that have begun without a policy, and name their clusters.
	ungoverned map[*context.CancelFunc]string
}

// New makes Terminals. It touches neither the disk nor the API.
func New(config Config) (*Terminals, error) {
	if config.Member == "" || config.Policies == nil || config.API == nil || config.Audit == nil || config.Peer == nil ||
		config.Folder == "" || config.Keys == nil {
		return nil, errors.New("internal error: terminal recording was started without a required setting. Report this bug")
	}
	config.MaxBytes, config.MaxAge = cmp.Or(config.MaxBytes, 1<<30), cmp.Or(config.MaxAge, 30*24*time.Hour)
	config.Logger = cmp.Or(config.Logger, slog.Default())
	t := &Terminals{
		config: config, recordings: &recordings{folder: config.Folder, keys: config.Keys, budget: config.MaxBytes},
		stopping: make(chan struct{}), open: map[string]chan struct{}{}, ungoverned: map[*context.CancelFunc]string{},
		requests: prometheus.NewCounterVec(prometheus.CounterOpts{Namespace: "tripod", Subsystem: "terminal", Name: "requests_total",
			Help: "Number of requests, such as kubectl exec, that a TerminalPolicy applied to, by outcome: recorded, unrecorded, waiting, " +
				"refused or unrecordable."}, []string{"outcome"}),
	}
	if config.Registerer == nil {
		return t, nil
	}
	used := prometheus.NewGaugeFunc(prometheus.GaugeOpts{Namespace: "tripod", Subsystem: "terminal", Name: "recordings_used_ratio",
		Help: "Fraction of the disk quota (terminal.maxSizeMB) that terminal recordings use. At 1, no recorded session can start on this hub member."},
		func() float64 { return float64(t.recordings.used.Load()) / float64(config.MaxBytes) })
	return t, errors.Join(config.Registerer.Register(t.requests), config.Registerer.Register(used))
}

// Pass sends a request on to its cluster, and returns when it is over. as replaces the person unless it
// is nil. answered, unless nil, sees the cluster's answer first, and may replace its body or refuse it.
type Pass = func(r *http.Request, as user.Info, answered func(*http.Response) error)

// Guard stands before every request to a cluster; r has the URL that the cluster will read as info.
// A request that is no way into a pod, or that no policy governs, is passed on as it is.
func (t *Terminals) Guard(w http.ResponseWriter, r *http.Request, cluster string, info *request.RequestInfo, pass Pass) {
	way, entering := wayOf(r, info)
	if !entering {
		pass(r, nil, nil)
		return
	}
	if t.config.CatchUp != nil {
		t.config.CatchUp(r.Context())
	}
	policies, err := t.config.Policies(r.Context())
	if err == nil && len(governing(policies, cluster)) == 0 {
		t.passUngoverned(r, cluster, pass)
		return
	}
	var s *session
	if err == nil {
		r = r.Clone(r.Context())
		s, err = t.admit(r, cluster, way, info, policies)
	}
	if err != nil {
		t.refuseEntry(w, r, err)
		return
	}
	s.serve(r, pass)
}

// Governs reports whether a TerminalPolicy applies to a cluster. It is false if the policies cannot be read.
func (t *Terminals) Governs(ctx context.Context, cluster string) bool {
	if t.config.CatchUp != nil {
		t.config.CatchUp(ctx)
	}
	policies, err := t.config.Policies(ctx)
	return err == nil && len(governing(policies, cluster)) > 0
}

// passUngoverned leaves a request as it is, for as long as its cluster has no policy.
func (t *Terminals) passUngoverned(r *http.Request, cluster string, pass Pass) {
	ctx, cut := context.WithCancel(r.Context())
	defer cut()
	t.mu.Lock()
	t.ungoverned[&cut] = cluster
	t.mu.Unlock()
	defer func() {
		t.mu.Lock()
		defer t.mu.Unlock()
		delete(t.ungoverned, &cut)
	}()
	pass(r.WithContext(ctx), nil, nil)
}

// cutUngoverned keeps a shell that is older than its cluster's first policy from going on unrecorded.
func (t *Terminals) cutUngoverned(policies []v1alpha1.TerminalPolicy) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for cut, cluster := range t.ungoverned {
		if len(governing(policies, cluster)) > 0 {
			(*cut)()
		}
	}
}

func (t *Terminals) refuseEntry(w http.ResponseWriter, r *http.Request, err error) {
	outcome := "refused"
	if _, waits := apierrors.StatusCause(err, v1alpha1.CauseTerminalApproval); waits {
		outcome = "waiting"
	} else if statusOf(err).Code >= http.StatusInternalServerError {
		outcome = "unrecordable"
	}
	t.requests.WithLabelValues(outcome).Inc()
	audit.AddAuditAnnotation(r.Context(), annotationRefusal, err.Error())
	refuse(w, err)
}

func (t *Terminals) impersonator(ctx context.Context) string {
	if t.config.Impersonator == nil {
		return ""
	}
	return t.config.Impersonator(ctx)
}

// failure is a refusal with a message that kubectl prints as it is.
func failure(code int32, reason metav1.StatusReason, format string, args ...any) *apierrors.StatusError {
	return &apierrors.StatusError{ErrStatus: metav1.Status{Status: metav1.StatusFailure, Code: code, Reason: reason, Message: fmt.Sprintf(format, args...)}}
}

func forbidden(format string, args ...any) *apierrors.StatusError {
	return failure(http.StatusForbidden, metav1.StatusReasonForbidden, format, args...)
}

func unavailable(format string, args ...any) *apierrors.StatusError {
	return failure(http.StatusServiceUnavailable, metav1.StatusReasonServiceUnavailable, format, args...)
}

func statusOf(err error) metav1.Status {
	var known apierrors.APIStatus
	if !errors.As(err, &known) {
		known = unavailable("%v", err)
	}
	status := known.Status()
	status.TypeMeta = metav1.TypeMeta{Kind: "Status", APIVersion: "v1"}
	return status
}

func refuse(w http.ResponseWriter, err error) {
	status := statusOf(err)
	answer(w, int(status.Code), status)
}

func answer(w http.ResponseWriter, code int, value any) {
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(code)
	_ = json.NewEncoder(w).Encode(value) // the client is gone if this fails
}
