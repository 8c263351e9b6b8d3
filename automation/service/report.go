package service

import (
	"cmp"
	"context"
	"encoding/json"
	"strconv"
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	"tripod.dev/tripod/automation/report"
	"tripod.dev/tripod/failover/evidence"
	hubv1 "tripod.dev/tripod/proto/hub/v1"
)

// recordBytes is the size beyond which the records go on in another page.
const recordBytes = 1 << 20

func (r *recovery) GetReport(ctx context.Context, asked *hubv1.GetReportRequest) (*hubv1.Report, error) {
	run, err := r.run(ctx, strings.TrimSuffix(asked.GetName(), "/report"), "")
	if err != nil {
		return nil, err
	}
	e, err := report.ReadEvidence(ctx, r.Objects, run)
	if err != nil {
		return nil, err
	}
	next, err := strconv.Atoi(cmp.Or(asked.GetPageToken(), "0"))
	if err != nil || next < 0 || next > len(e.Chain) {
		return nil, invalid("page_token", "the page token does not belong to this report: start again without a token")
	}
	shown := &hubv1.Report{Name: named(runs, run.Name) + "/report", Run: showRun(run, hubv1.View_BASIC), Verified: e.Verified,
		Problem: e.Problem, Head: e.Head, Signature: e.Signature}
	if m := e.Measured; m != nil {
		shown.Rto, shown.Rpo = durationpb.New(time.Duration(m.RTO*float64(time.Second))), m.RPO
		if loss, bounded := evidence.LossBound(m.RPO); bounded {
			shown.RpoBound = durationpb.New(loss)
		}
	}
	for size := 0; next < len(e.Chain) && size < recordBytes; next++ {
		line, err := json.Marshal(e.Chain[next])
		if err != nil {
			return nil, err
		}
		shown.Records, size = append(shown.Records, string(line)), size+len(line)
	}
	if next < len(e.Chain) {
		shown.NextPageToken = strconv.Itoa(next)
	}
	return shown, nil
}
