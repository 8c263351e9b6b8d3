package service

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/hub/api/v1alpha1"
	hubv1 "tripod.dev/tripod/proto/hub/v1"
)

// removedToken begins the token of a page that continues among the deleted applications. A number of rows follows it.
const removedToken = "removed:"

// page lists the existing applications, and then the deleted ones.
func (a *audit) page(ctx context.Context, asked *hubv1.ListComplianceRequest, h *history, limit int) (*hubv1.ListComplianceResponse, error) {
	response, skip := &hubv1.ListComplianceResponse{}, 0
	if number, found := strings.CutPrefix(asked.GetPageToken(), removedToken); found {
		var err error
		if skip, err = strconv.Atoi(number); err != nil || skip < 0 {
			return nil, invalid("page_token", "the page token does not belong to this list: start again without a token")
		}
	} else {
		var list v1alpha1.ApplicationList
		err := a.list(ctx, asked, int64(limit), &list, client.InNamespace(asked.GetNamespace()))
		response.Applications, response.NextPageToken = each(list.Items, hubv1.View_BASIC, h.compliance), list.Continue
		if err != nil || list.Continue != "" {
			return response, err
		}
	}
	removed, err := a.removedRows(ctx, asked, h)
	removed = removed[min(skip, len(removed)):]
	if free := max(0, limit-len(response.Applications)); len(removed) > free {
		removed, response.NextPageToken = removed[:free], removedToken+strconv.Itoa(skip+free)
	}
	response.Applications = append(response.Applications, removed...)
	return response, err
}

// removedRows returns the rows of the deleted applications that have a move, a drill or an outage in the time range.
func (a *audit) removedRows(ctx context.Context, asked *hubv1.ListComplianceRequest, h *history) (rows []*hubv1.Compliance, _ error) {
	selector, err := labelled(asked.GetLabelSelector())
	if err != nil || len(h.records) == 0 {
		return nil, err
	}
	var existing v1alpha1.ApplicationList
	if err := a.Objects.List(ctx, &existing, client.InNamespace(asked.GetNamespace())); err != nil {
		return nil, fmt.Errorf("cannot list applications: %w", err)
	}
	exists := map[v1alpha1.ApplicationReference]bool{}
	for _, app := range existing.Items {
		exists[v1alpha1.ApplicationReference{Namespace: app.Namespace, Name: app.Name}] = true
	}
	for key, record := range h.records {
		if exists[key] || !selector.Matches(labels.Set(record.Labels)) {
			continue
		}
		row := h.compliance(&v1alpha1.Application{ObjectMeta: metav1.ObjectMeta{Namespace: key.Namespace, Name: key.Name},
			Spec: v1alpha1.ApplicationSpec{Objectives: record.Objectives}}, hubv1.View_BASIC)
		if row.Health = "Removed"; row.MoveCount > 0 || row.OutageCount > 0 || row.LastDrill != nil {
			rows = append(rows, row)
		}
	}
	slices.SortFunc(rows, func(a, b *hubv1.Compliance) int { return strings.Compare(a.Application, b.Application) })
	return rows, nil
}
