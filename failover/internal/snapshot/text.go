package snapshot

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"tripod.dev/tripod/failover/internal/detection"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// DescribeClass completes the sentence "the cluster is ...".
func DescribeClass(c detection.Class) string {
	switch c {
	case detection.Healthy:
		return "healthy"
	case detection.Unobservable:
		return "connected but unable to report its state"
	case detection.Silent:
		return "not sending heartbeats"
	case detection.Lost:
		return "unreachable and declared lost"
	default:
		return "not among the hub's accepted clusters"
	}
}

// FormatMillis formats an estimated duration.
func FormatMillis(millis int64) string {
	if d := time.Duration(millis) * time.Millisecond; d < time.Hour {
		return "about " + max(time.Second, d.Round(time.Second)).String()
	}
	return "more than an hour"
}

// DescribeLoss describes a data loss.
func DescribeLoss(l *v1alpha1.LossEstimate) string {
	if l.Extent == v1alpha1.LossUnknown {
		return "unknown"
	}
	return fmt.Sprintf("%d s", l.Seconds)
}

// FormatSeconds formats a duration for status.measured.
func FormatSeconds(d time.Duration) string { return fmt.Sprintf("%.3f", d.Seconds()) }

func ParseSeconds(s string) time.Duration {
	f, err := strconv.ParseFloat(s, 64)
	if err != nil {
		return 0
	}
	return time.Duration(f * float64(time.Second))
}

func SumSeconds(parts ...string) time.Duration {
	sum := time.Duration(0)
	for _, p := range parts {
		sum += ParseSeconds(p)
	}
	return sum
}

func OrNoComment(s string) string {
	if s == "" {
		return "no comment"
	}
	return s
}

// JoinFirst joins at most the first ten texts.
func JoinFirst(texts []string) string {
	if n := len(texts); n > 10 {
		return strings.Join(texts[:10], "; ") + fmt.Sprintf("; and %d more (see status.applications)", n-10)
	}
	return strings.Join(texts, "; ")
}

func LowerProtection(d *v1alpha1.Dataset) string {
	fields := `"protection":"MaxAvailability"`
	if d.Spec.MinimumReplicas > 1 { // the schema allows that only with ZeroLoss
		fields += `,"minimumReplicas":1`
	}
	return fmt.Sprintf(`kubectl -n %s patch dset %s --type merge -p '{"spec":{%s}}'`, d.Namespace, d.Name, fields)
}

// WaiveStandby is the command that lets a ZeroLoss primary commit alone until a standby has caught up.
func WaiveStandby(d *v1alpha1.Dataset) string { return "tripodctl approve " + d.WaiverSubject() }
