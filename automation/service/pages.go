package service

import (
	"cmp"
	"context"
	"encoding/json"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/structpb"
	"google.golang.org/protobuf/types/known/timestamppb"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"sigs.k8s.io/controller-runtime/pkg/client"

	hubv1 "tripod.dev/tripod/proto/hub/v1"
)

// Limits of a page. A client of gRPC takes 4 MiB by default.
const (
	defaultPage, largestPage = 100, 1000
	pageBytes                = 3 << 20
)

// page asks for fewer items until the answer is small enough.
func page[Answer proto.Message](size int32, read func(limit int64) (Answer, error)) (answer Answer, err error) {
	if size < 0 {
		return answer, invalid("page_size", "page_size is %d, which is out of range. Specify 1 to %d, or omit the field", size, largestPage)
	}
	for limit := int64(min(cmp.Or(size, defaultPage), largestPage)); ; limit = max(1, limit/4) {
		if answer, err = read(limit); err != nil || limit == 1 || proto.Size(answer) <= pageBytes {
			return answer, err
		}
	}
}

type listRequest interface {
	GetPageToken() string
	GetLabelSelector() string
}

// list reads one page of the hub's own objects.
func (c Config) list(ctx context.Context, asked listRequest, limit int64, into client.ObjectList, options ...client.ListOption) error {
	selector, err := labelled(asked.GetLabelSelector())
	if err != nil {
		return err
	}
	return c.Objects.List(ctx, into, append(options, selector, client.Limit(limit), client.Continue(asked.GetPageToken()))...)
}

func labelled(text string) (client.MatchingLabelsSelector, error) {
	selector, err := labels.Parse(text)
	if err != nil {
		err = invalid("label_selector", "label_selector is invalid: %v", err)
	}
	return client.MatchingLabelsSelector{Selector: selector}, err
}

func each[Item, Shown any](items []Item, view hubv1.View, show func(*Item, hubv1.View) Shown) []Shown {
	all := make([]Shown, len(items))
	for i := range items {
		all[i] = show(&items[i], view)
	}
	return all
}

// whole is an object as kubectl shows it, in the view FULL.
func whole(object any, view hubv1.View) *structpb.Struct {
	if view != hubv1.View_FULL {
		return nil
	}
	fields := &structpb.Struct{}
	text, _ := json.Marshal(object) // it was read from JSON
	_ = fields.UnmarshalJSON(text)
	return fields
}

func showCondition(c *metav1.Condition, _ hubv1.View) *hubv1.Condition {
	if c == nil {
		return nil
	}
	return &hubv1.Condition{Type: c.Type, Status: string(c.Status), Reason: c.Reason, Message: c.Message, ChangeTime: timestamppb.New(c.LastTransitionTime.Time)}
}
