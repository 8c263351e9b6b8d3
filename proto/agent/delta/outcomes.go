package delta

import (
	"cmp"
	"iter"
	"slices"

	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

// Status is the whole status that outcomes make, sorted.
func Status(outcomes iter.Seq[*agentv1.ObjectOutcome]) *agentv1.AppliedStatus {
	status := &agentv1.AppliedStatus{}
	for o := range outcomes {
		if o.GetObject() != nil {
			status.Objects = append(status.Objects, o.GetObject())
		}
		if o.GetBuried() != "" {
			status.Buried = append(status.Buried, o.GetBuried())
		}
		if o.GetLeft() != nil {
			status.Left = append(status.Left, o.GetLeft())
		}
	}
	slices.SortFunc(status.Objects, ByKey)
	slices.SortFunc(status.Left, ByKey)
	slices.Sort(status.Buried)
	return status
}

// ByKey sorts orders and outcomes by their objects.
func ByKey[T interface{ GetKey() *agentv1.ObjectKey }](x, y T) int {
	a, b := x.GetKey(), y.GetKey()
	return cmp.Or(cmp.Compare(a.GetKind(), b.GetKind()), cmp.Compare(a.GetNamespace(), b.GetNamespace()),
		cmp.Compare(a.GetName(), b.GetName()), cmp.Compare(a.GetApiVersion(), b.GetApiVersion()))
}
