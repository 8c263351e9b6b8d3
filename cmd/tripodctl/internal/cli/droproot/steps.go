package droproot

import (
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/rest"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/cmd/tripodctl/internal/cli/procedure"
	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/guardpod"
)

// inspectScript prints the owner of the data directory $1. It fails without the passwd file $2.
const inspectScript = `[ -f "$2" ] || { echo "the guard is too old to run without root: upgrade the image of its init container first" >&2; exit 1; }
stat -c %u:%g "$1"`

// changeover moves the guards of one Dataset from root to the database's user.
type changeover struct {
	config  *rest.Config
	hub     client.Client
	dataset v1alpha1.Dataset
	set     appsv1.StatefulSet
}

// plan changes nothing. It derives the remaining steps from the hub's StatefulSet, so an interrupted command can be repeated.
func (c *changeover) plan(ctx context.Context, key client.ObjectKey, keepChown bool) (*procedure.Steps, error) {
	pod, err := c.read(ctx, key)
	if err != nil {
		return nil, err
	}
	s := &procedure.Steps{}
	if !pod.isNonRoot() {
		user, err := c.databaseUser(ctx, pod)
		if err != nil {
			return nil, err
		}
		s.Add(c.edit(func(p *guardedPod) {
			if !p.isNonRoot() {
				p.dropRoot(user)
			}
		}), "run tripod-guard as UID %d in StatefulSet %s, and add the init container %s, which changes the owner of root's files on the volume",
			user.UID, c.set.Name, chownContainer)
	}
	chowns := !pod.isNonRoot() || hasChown(pod.spec)
	s.Add(c.awaitRollout(chowns), "wait until Tripod has restarted the replicas one at a time, with one switchover")
	switch {
	case chowns && (keepChown || pod.usesHostPath()):
		s.Note("The init container %s stays, because a new volume would belong to root. The pod does not meet the Pod Security level restricted.", chownContainer)
	case chowns:
		s.Add(c.edit(func(p *guardedPod) { p.spec.InitContainers = slices.DeleteFunc(p.spec.InitContainers, isChown) }),
			"remove the init container %s, which runs as root", chownContainer)
		s.Add(c.awaitRollout(false), "wait for a second rollout, with one more switchover")
	}
	s.Note("If you sync the StatefulSet from Git to the hub, pause syncing and commit this command's changes to Git.")
	return s, nil
}

func (c *changeover) read(ctx context.Context, key client.ObjectKey) (*guardedPod, error) {
	d := &c.dataset
	if err := c.hub.Get(ctx, key, d); err != nil {
		return nil, fmt.Errorf("%w. Run `kubectl --context hub get dset -A` to list the datasets", err)
	}
	primary := d.Member(d.Status.Primary)
	if primary == nil {
		return nil, fmt.Errorf("dataset %s has no primary. Run `tripodctl apps` to see why", key)
	}
	key.Name = v1alpha1.StatefulSetOf(d.Name, primary.Parameters)
	if err := c.hub.Get(ctx, key, &c.set); err != nil {
		return nil, fmt.Errorf("cannot read StatefulSet %s in the hub: %w. If the hub does not deploy it, edit it as docs/non-root.md describes", key, err)
	}
	if owner := metav1.GetControllerOf(d); owner != nil {
		return nil, fmt.Errorf("%s %s generates StatefulSet %s. Edit its template as docs/non-root.md describes", owner.Kind, owner.Name, key)
	}
	if c.set.Spec.UpdateStrategy.Type != appsv1.OnDeleteStatefulSetStrategyType {
		return nil, fmt.Errorf("all replicas would restart at once. First set spec.updateStrategy.type to OnDelete in StatefulSet %s", key)
	}
	pod, err := parse(&c.set.Spec.Template.Spec)
	if err != nil {
		return nil, fmt.Errorf("cannot change StatefulSet %s, because %w. Edit it as docs/non-root.md describes", key, err)
	}
	return pod, nil
}

func (c *changeover) podKey() client.ObjectKey {
	return client.ObjectKey{Namespace: c.set.Namespace, Name: c.set.Name + "-0"}
}

// databaseUser reads the owner of the primary's data directory.
func (c *changeover) databaseUser(ctx context.Context, pod *guardedPod) (guardpod.User, error) {
	output, err := procedure.Exec(ctx, c.config, c.dataset.Status.Primary, c.podKey(), pod.guard.Name,
		[]string{"sh", "-c", inspectScript, "sh", path.Join(pod.volume, "data"), path.Join(pod.binaryMount.MountPath, "passwd")})
	if err != nil {
		return guardpod.User{}, err
	}
	user, err := guardpod.ParseUser(strings.TrimSpace(string(output)))
	if err == nil && user.UID == 0 {
		err = fmt.Errorf("the data directory in pod %s belongs to root. Change its owner to the database's user", c.podKey())
	}
	return user, err
}

func (c *changeover) edit(change func(*guardedPod)) func(context.Context) error {
	return func(ctx context.Context) error {
		set := &appsv1.StatefulSet{ObjectMeta: metav1.ObjectMeta{Namespace: c.set.Namespace, Name: c.set.Name}}
		return procedure.Edit(ctx, c.hub, set, func() error {
			pod, err := parse(&set.Spec.Template.Spec)
			if err == nil {
				change(pod)
			}
			return err
		})
	}
}

// awaitRollout checks the pods too, because the Dataset's condition may predate the edit.
func (c *changeover) awaitRollout(withChown bool) func(context.Context) error {
	return func(ctx context.Context) error {
		var clusters []client.Client
		for _, member := range c.dataset.Spec.Members {
			cluster, err := procedure.NewClient(procedure.Gateway(c.config, member.Cluster))
			if err != nil {
				return err
			}
			clusters = append(clusters, cluster)
		}
		return procedure.Await(ctx, "every replica has restarted", func() (bool, error) {
			err := c.checkUpToDate(ctx)
			for i := 0; err == nil && i < len(clusters); i++ {
				if err = c.checkPod(ctx, clusters[i], withChown); err != nil {
					err = fmt.Errorf("cluster %s: %w", c.dataset.Spec.Members[i].Cluster, err)
				}
			}
			return err == nil && c.checkUpToDate(ctx) == nil, err
		})
	}
}

func (c *changeover) checkUpToDate(ctx context.Context) error {
	var d v1alpha1.Dataset
	if err := c.hub.Get(ctx, client.ObjectKeyFromObject(&c.dataset), &d); err != nil {
		return err
	}
	if condition := meta.FindStatusCondition(d.Status.Conditions, v1alpha1.ConditionUpToDate); condition != nil && condition.Status != metav1.ConditionTrue {
		return errors.New(condition.Message)
	}
	return nil
}

func (c *changeover) checkPod(ctx context.Context, cluster client.Client, withChown bool) error {
	var pod corev1.Pod
	if err := cluster.Get(ctx, c.podKey(), &pod); err != nil {
		return err
	}
	guard := guardpod.ContainerWith("run", pod.Spec.Containers)
	if guard == nil || !guardpod.IsNonRoot(&pod.Spec, guard) || hasChown(&pod.Spec) != withChown || pod.Status.Phase != corev1.PodRunning {
		return fmt.Errorf("pod %s does not run the new template yet", pod.Name)
	}
	return nil
}
