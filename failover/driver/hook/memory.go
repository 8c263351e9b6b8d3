package hook

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"tripod.dev/tripod/failover/driver"
	"tripod.dev/tripod/failover/driver/order"
)

// admit refuses an older call before the hook hears of it, and remembers a newer one. The memory
// is a ConfigMap in the agent's namespace.
func (d *Driver) admit(ctx context.Context, c driver.Call) error {
	api, sum := d.cluster.Core.ConfigMaps(d.namespace), sha256.Sum256([]byte(c.Dataset.Key()))
	name := fmt.Sprintf("tripod-hook-%x", sum[:10])
	stored, err := api.Get(ctx, name, metav1.GetOptions{})
	var mark order.Mark
	switch {
	case apierrors.IsNotFound(err):
		stored, err = &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Name: name}}, nil
	case err == nil:
		err = json.Unmarshal([]byte(stored.Data["mark"]), &mark)
	}
	if err != nil {
		return fmt.Errorf("dataset %s: cannot read ConfigMap %s/%s: %w", c.Dataset.Key(), d.namespace, name, err)
	}
	next, err := mark.Admit(c)
	if err != nil {
		return fmt.Errorf("%w, according to ConfigMap %s/%s", err, d.namespace, name)
	}
	text, err := json.Marshal(next)
	if err != nil || next == mark {
		return err
	}
	stored.Data = map[string]string{"dataset": c.Dataset.Key(), "mark": string(text)}
	if stored.ResourceVersion == "" {
		_, err = api.Create(ctx, stored, metav1.CreateOptions{})
	} else {
		_, err = api.Update(ctx, stored, metav1.UpdateOptions{})
	}
	return err
}
