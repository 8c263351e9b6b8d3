package service

import (
	"context"
	"strings"

	"tripod.dev/tripod/internal/release/releaseorder"
	"tripod.dev/tripod/internal/release/releaseorder/report"
	hubv1 "tripod.dev/tripod/proto/hub/v1"
)

func (r *releases) GetReleaseReport(ctx context.Context, request *hubv1.GetReleaseReportRequest) (*hubv1.ReleaseReport, error) {
	order, err := r.readOrder(ctx, strings.TrimSuffix(request.GetName(), "/report"), "")
	if err != nil {
		return nil, err
	}
	signed, err := report.Read(ctx, r.Objects, order)
	if err != nil {
		return nil, err
	}
	key, err := report.PublishedKey(ctx, r.Objects)
	if err != nil {
		return nil, err
	}
	shown := &hubv1.ReleaseReport{
		Name: releaseorder.ResourceName(order) + "/report", Chain: signed.Chain, Head: signed.Head, Signature: signed.Signature, Verified: true,
	}
	if err := signed.Verify(key); err != nil {
		shown.Verified, shown.Problem = false, err.Error()
	}
	shown.Records, shown.NextPageToken, err = recordPage(signed.Records, request.GetPageToken())
	return shown, err
}
