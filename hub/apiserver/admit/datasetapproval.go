package admit

import (
	"context"
	"fmt"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apiserver/pkg/admission"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// validateDatasetApproval refuses a re-clone or a waiver that does not fit the Dataset. No user requested it, so
// every approver may approve it.
func (s *stamp) validateDatasetApproval(ctx context.Context, a admission.Attributes, subject string) error {
	if discard, ok := v1alpha1.ParseDiscard(subject); ok {
		d, err := s.datasetAt(ctx, a, discard.Namespace, discard.Dataset, discard.Epoch)
		if err == nil && d.Status.Primary == discard.Cluster {
			return admission.NewForbidden(a, fmt.Errorf("the data in cluster %s cannot be discarded, because that cluster runs the primary of dataset %s/%s",
				discard.Cluster, d.Namespace, d.Name))
		}
		return err
	}
	waiver, _ := v1alpha1.ParseWaiverRequest(subject)
	d, err := s.datasetAt(ctx, a, waiver.Namespace, waiver.Dataset, waiver.Epoch)
	if err == nil && d.Spec.Protection != v1alpha1.ZeroLoss {
		return admission.NewForbidden(a, fmt.Errorf("dataset %s/%s needs no approval to commit without a standby, because its protection is %s",
			d.Namespace, d.Name, d.Spec.Protection))
	}
	return err
}

// datasetAt returns a Dataset, or refuses the approval if the Dataset does not exist or is at another epoch.
func (s *stamp) datasetAt(ctx context.Context, a admission.Attributes, namespace, name string, epoch int64) (*v1alpha1.Dataset, error) {
	object, err := s.datasets.Namespace(namespace).Get(ctx, name, metav1.GetOptions{})
	if apierrors.IsNotFound(err) {
		return nil, admission.NewForbidden(a, fmt.Errorf("there is no dataset %s/%s. Check the name in the approval", namespace, name))
	}
	if err != nil {
		return nil, apierrors.NewInternalError(fmt.Errorf("cannot read dataset %s/%s: %w", namespace, name, err))
	}
	d, err := typedObject[v1alpha1.Dataset](object)
	if err != nil {
		return nil, apierrors.NewInternalError(err)
	}
	if d.Status.Epoch != epoch {
		return nil, admission.NewForbidden(a, fmt.Errorf("this approval is outdated, because the epoch of dataset %s/%s is %d, not %d. "+
			"The Dataset's conditions show the current approval command", namespace, name, d.Status.Epoch, epoch))
	}
	return d, nil
}
