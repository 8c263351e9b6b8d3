package cells

import (
	"cmp"
	"fmt"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/cells/slots/cellcommand"
	"tripod.dev/tripod/internal/cells/slots/keyspaces"
)

func isBeingRemoved(k *v1alpha1.KeySpace) bool {
	return k.UID != "" && k.Annotations[v1alpha1.AnnotationRemove] == string(k.UID) && keyspaces.WhyNotRemovable(k) == ""
}

// removeCheck repeats its command until the KeySpace is deleted, because a late Sync would install the check again.
func (x *reconciler) removeCheck() {
	reason, message := v1alpha1.ReasonCheckRemoved, "the databases accept every key again. Delete the KeySpace"
	for _, c := range x.cells {
		if c.global {
			continue
		}
		var removed call
		if c.dataset != nil {
			removed = c.lookup(cellcommand.Remove, x.committed.Status.Epoch, 0)
			removed.send(cellcommand.Request{}, problemInterval)
		}
		if removed.done() || reason == v1alpha1.ReasonRemovalDenied {
			continue
		}
		reason = v1alpha1.ReasonRemovingCheck
		message = fmt.Sprintf("cell %s still has the ownership check: %s", c.name, cmp.Or(removed.problem(), c.status.Message, "it has not responded yet"))
		if removed.Outcome == cellcommand.Refused {
			reason = v1alpha1.ReasonRemovalDenied
		}
	}
	x.setReady(reason, message)
}
