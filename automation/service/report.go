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
	"tripod.dev/tripod/hub/api/v1alpha1"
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
	shown := &hubv1.Report{Name: named(runs, run.Name) + "/report", Run: showRun(run, hubv1.View_BASIC), Verified: e.Verified,
		Problem: e.Problem, Head: e.Head, Signature: e.Signature}
	if m := e.Measured; m != nil {
		shown.Rto, shown.Rpo = durationpb.New(time.Duration(m.RTO*float64(time.Second))), m.RPO
		if shown.Serving = string(m.Serving); m.Serving == v1alpha1.ResultServing {
			shown.ApplicationRto = durationpb.New(time.Duration(m.ApplicationRTO * float64(time.Second)))
		}
		if loss, bounded := evidence.LossBound(m.RPO); bounded {
			shown.RpoBound = durationpb.New(loss)
		}
	}
	shown.Records, shown.NextPageToken, err = recordPage(e.Chain, asked.GetPageToken())
	return shown, err
}

// recordPage returns one page of records as JSON, and the token of the next page if there is one.
func recordPage(records []evidence.Record, token string) (lines []string, nextToken string, _ error) {
	next, err := strconv.Atoi(cmp.Or(token, "0"))
	if err != nil || next < 0 || next > len(records) {
		return nil, "", invalid("page_token", "the page token does not belong to this report: start again without a token")
	}
	for size := 0; next < len(records) && size < recordBytes; next++ {
		line, err := json.Marshal(records[next])
		if err != nil {
			return nil, "", err
		}
		lines, size = append(lines, string(line)), size+len(line)
	}
	if next < len(records) {
		nextToken = strconv.Itoa(next)
	}
	return lines, nextToken, nil
}
