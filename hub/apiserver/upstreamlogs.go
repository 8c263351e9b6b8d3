package apiserver

import (
	"context"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/go-logr/logr"
	"k8s.io/klog/v2"
)

// upstreamLogger receives klog's lines. klog's own logger is set only once, because setting it races with every goroutine that logs.
var (
	upstreamLogger atomic.Pointer[slog.Logger]
	redirectKlog   = sync.OnceFunc(func() {
		klog.SetLoggerWithOptions(logr.FromSlogHandler(quieter{upstreamHandler{}}), klog.ContextualLogger(true))
	})
)

// RouteUpstreamLogs sends the log lines of Kubernetes' libraries and of gRPC to logger, for the whole process. The last call wins, and
// New makes one. The first call must precede the start of any gRPC client or server.
func RouteUpstreamLogs(logger *slog.Logger) {
	upstreamLogger.Store(logger)
	redirectKlog()
}

// upstreamHandler is the handler of the current upstreamLogger.
type upstreamHandler struct{}

func (upstreamHandler) Enabled(ctx context.Context, level slog.Level) bool {
	return upstreamLogger.Load().Enabled(ctx, level)
}

func (upstreamHandler) Handle(ctx context.Context, record slog.Record) error {
	return upstreamLogger.Load().Handler().Handle(ctx, record)
}

func (upstreamHandler) WithAttrs(attrs []slog.Attr) slog.Handler {
	return upstreamLogger.Load().Handler().WithAttrs(attrs)
}

func (upstreamHandler) WithGroup(name string) slog.Handler {
	return upstreamLogger.Load().Handler().WithGroup(name)
}

// quieter passes on as debugging what upstream calls information, and what it
// calls an error that is none for a hub.
type quieter struct{ slog.Handler }

func (q quieter) Enabled(ctx context.Context, level slog.Level) bool {
	return q.Handler.Enabled(ctx, quiet(level))
}

func (q quieter) Handle(ctx context.Context, record slog.Record) error {
	if record.Level = quiet(record.Level); isNoise(record) {
		record.Level = slog.LevelDebug
	}
	if !q.Handler.Enabled(ctx, record.Level) {
		return nil
	}
	return q.Handler.Handle(ctx, record)
}

func (q quieter) WithAttrs(attrs []slog.Attr) slog.Handler {
	return quieter{q.Handler.WithAttrs(attrs)}
}

func (q quieter) WithGroup(name string) slog.Handler { return quieter{q.Handler.WithGroup(name)} }

func quiet(level slog.Level) slog.Level {
	if level <= slog.LevelInfo {
		return min(level, slog.LevelDebug)
	}
	return level
}

// noise are upstream's errors that ask nothing of an operator, as they stand in
// the message or in an error beside it.
var noise = []string{
	// An option that nobody gave is reported as empty.
	"The manifest file is empty, ignoring.",
	// Members start together; one of them is first.
	`configmaps "extension-apiserver-authentication" already exists`,
	// The client has gone or its time is over. The client is told; nobody else
	// can do anything. Requests that are slow are in the metrics and the audit.
	"http: Handler timeout",
	"apiserver received an error that is not an metav1.Status: &errors.errorString{s:\"context canceled\"}",
	"apiserver received an error that is not an metav1.Status: context.deadlineExceededError{}",
	"Timeout or abort while handling",
	"Post-timeout activity",
	// Every watch says it when the leader is lost; the store says it once.
	"watch chan error: etcdserver: no leader",
	// Upstream waits for caches until its context ends: the leader has changed.
	"Unable to sync caches",
	"timed out waiting for dependency graph builder sync during GC sync",
}

func isNoise(record slog.Record) bool {
	is := func(text string) bool {
		return slices.ContainsFunc(noise, func(n string) bool { return strings.Contains(text, n) })
	}
	found := is(record.Message)
	record.Attrs(func(a slog.Attr) bool {
		found = found || (a.Key == "err" && is(a.Value.String()))
		return !found
	})
	return found
}
