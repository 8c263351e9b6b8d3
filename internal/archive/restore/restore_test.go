package restore

import (
	"context"
	"errors"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	storagev1 "k8s.io/api/storage/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/internal/archive"
	"tripod.dev/tripod/internal/archive/restorejob"
	"tripod.dev/tripod/test/multikind/kubeapi"
	"tripod.dev/tripod/test/restricted"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func newPlan(t *testing.T, namespace string) *Plan {
	t.Helper()
	manifests, err := os.ReadFile("testdata/original.yaml")
	must(t, err)
	original, err := ParseOriginal(archive.Description{Driver: "postgresql", Image: "postgres:17@sha256:1", Manifests: string(manifests)})
	must(t, err)
	job := restorejob.Job{Archive: archive.ID{Namespace: "pay", Dataset: "db", UID: "1"}, Target: archive.Target{Time: time.Unix(1e9, 0)},
		Store: archive.Store{Name: "south", Endpoint: "https://192.0.2.1:9000"}}
	return &Plan{Namespace: namespace, Name: Name(job.Archive), Original: original, Job: job,
		Claim: &Claim{StorageClass: original.StorageClass, Size: original.VolumeSize(1)}}
}

func TestPodIsSeparateFromProduction(t *testing.T) {
	p := newPlan(t, "pay")
	pod := p.pod(p.Record())
	restricted.Require(t, "a restore's pod", &pod.Spec)
	if _, selected := pod.Labels["app"]; selected {
		t.Errorf("the pod has the original's label: %v", pod.Labels)
	}
	for _, volume := range pod.Spec.Volumes {
		if volume.Secret != nil && !strings.HasPrefix(volume.Secret.SecretName, p.Name) ||
			volume.PersistentVolumeClaim != nil && volume.PersistentVolumeClaim.ClaimName != p.Name {
			t.Errorf("volume %s is not the restore's own", volume.Name)
		}
	}
	for _, c := range slices.Concat(pod.Spec.InitContainers, pod.Spec.Containers) {
		if hasJob := slices.ContainsFunc(c.VolumeMounts, func(m corev1.VolumeMount) bool { return m.Name == "job" }); hasJob != (c.Name == ContainerFetch) {
			t.Errorf("container %s has the store's credentials: %v", c.Name, hasJob)
		}
	}
	database := pod.Spec.Containers[0]
	if database.Image != "postgres:17@sha256:1" || !slices.Contains(database.Args, "--programs=/opt/pg/bin") || !slices.Contains(database.Args, "--port=5433") ||
		len(pod.Spec.ImagePullSecrets) != 1 || p.Claim.Size.String() != "10Gi" {
		t.Errorf("the restore differs from the original: %+v, %v, %v", database, pod.Spec.ImagePullSecrets, p.Claim)
	}
}

func podsWith(labels map[string]string) []networkingv1.NetworkPolicyPeer {
	return []networkingv1.NetworkPolicyPeer{{PodSelector: &metav1.LabelSelector{MatchLabels: labels}}}
}

func TestRestoreAdmitsNoMoreClientsThanTheOriginal(t *testing.T) {
	p := newPlan(t, "pay")
	r := p.Record()
	want := networkingv1.NetworkPolicyIngressRule{From: podsWith(map[string]string{"app": "api"}), Ports: ports(corev1.ProtocolTCP, 5433)}
	policy := p.isolationPolicy(r).Spec
	replica := networkingv1.NetworkPolicyIngressRule{From: podsWith(map[string]string{"statefulset.kubernetes.io/pod-name": "db-0"}), Ports: ports(corev1.ProtocolTCP, 7480)}
	if diff := cmp.Diff([]networkingv1.NetworkPolicyIngressRule{want, replica}, policy.Ingress); diff != "" || len(policy.Egress) > 0 || len(policy.PolicyTypes) != 2 {
		t.Errorf("%s %+v", diff, policy)
	}
	allButDatabase := &networkingv1.NetworkPolicy{Spec: networkingv1.NetworkPolicySpec{
		PodSelector: metav1.LabelSelector{MatchExpressions: []metav1.LabelSelectorRequirement{{Key: "app", Operator: "NotIn", Values: []string{"db"}}}},
		PolicyTypes: []networkingv1.PolicyType{networkingv1.PolicyTypeIngress}, Ingress: []networkingv1.NetworkPolicyIngressRule{{}}}}
	if _, err := p.checkPolicies(r, []*networkingv1.NetworkPolicy{allButDatabase}); !errors.Is(err, ErrWiderAccess) {
		t.Errorf("a policy that admits everybody to all other pods: %v", err)
	}
	allEgress := &networkingv1.NetworkPolicy{Spec: networkingv1.NetworkPolicySpec{
		PolicyTypes: []networkingv1.PolicyType{networkingv1.PolicyTypeEgress}, Egress: []networkingv1.NetworkPolicyEgressRule{{}}}}
	if warnings, err := p.checkPolicies(r, append(p.Original.policies, allEgress)); err != nil || len(warnings) != 1 {
		t.Errorf("a policy that allows all egress: %q, %v", warnings, err)
	}
	p.Original.policies = nil
	if got := p.isolationPolicy(r).Spec.Ingress; len(got) != 2 || !cmp.Equal(got[0].From, podsWith(nil)) {
		t.Errorf("without policies, the restore admits %+v", got)
	}
	if got := p.downloadPolicy(r).Spec.Egress; len(got) != 1 || got[0].To[0].IPBlock.CIDR != "192.0.2.1/32" || got[0].Ports[0].Port.IntVal != 9000 {
		t.Errorf("the download may connect to %+v", got)
	}
}

func exited(name string, code int32) corev1.ContainerStatus {
	return corev1.ContainerStatus{Name: name, State: corev1.ContainerState{Terminated: &corev1.ContainerStateTerminated{ExitCode: code}}}
}

func TestPhaseFollowsTheContainers(t *testing.T) {
	running := corev1.ContainerState{Running: &corev1.ContainerStateRunning{}}
	fetched, crashed := exited(ContainerFetch, 0), exited(ContainerFetch, 1).State
	for name, c := range map[string]struct {
		statuses []corev1.ContainerStatus
		want     Phase
	}{
		"a new pod":                      {nil, PhaseRestoring},
		"a download in back-off":         {[]corev1.ContainerStatus{{Name: ContainerFetch, LastTerminationState: crashed}}, PhaseFailed},
		"a download that runs again":     {[]corev1.ContainerStatus{{Name: ContainerFetch, State: running, LastTerminationState: crashed}}, PhaseRestoring},
		"a replay":                       {[]corev1.ContainerStatus{fetched, {Name: ContainerDatabase, State: running}}, PhaseRestoring},
		"a ready database":               {[]corev1.ContainerStatus{fetched, {Name: ContainerDatabase, State: running, Ready: true}}, PhaseReady},
		"a failed replay":                {[]corev1.ContainerStatus{fetched, exited(ContainerDatabase, 1)}, PhaseFailed},
		"a failed check":                 {[]corev1.ContainerStatus{fetched, exited(ContainerDatabase, 0), exited(ContainerCheck, 3)}, PhaseFailed},
		"a database killed after a pass": {[]corev1.ContainerStatus{fetched, exited(ContainerDatabase, 137), exited(ContainerCheck, 0)}, PhaseSucceeded},
	} {
		pod := &corev1.Pod{Spec: corev1.PodSpec{Containers: []corev1.Container{{Name: ContainerDatabase}}}, Status: corev1.PodStatus{ContainerStatuses: c.statuses}}
		if got, _ := statusOf(pod); got.Phase != c.want {
			t.Errorf("%s is %s, want %s", name, got.Phase, c.want)
		}
	}
}

// interrupted fails every write after the first few.
type interrupted struct {
	client.Client
	writes int
}

var errInterrupted = errors.New("interrupted")

func (c *interrupted) Create(ctx context.Context, object client.Object, options ...client.CreateOption) error {
	if c.writes--; c.writes < 0 {
		return errInterrupted
	}
	return c.Client.Create(ctx, object, options...)
}

func (c *interrupted) Delete(ctx context.Context, object client.Object, options ...client.DeleteOption) error {
	if c.writes--; c.writes < 0 {
		return errInterrupted
	}
	return c.Client.Delete(ctx, object, options...)
}

// objectsIn lists what is not being deleted. No controller removes the finalizer of a claim.
func objectsIn(t *testing.T, c Cluster, namespace string) (names []string) {
	t.Helper()
	for _, list := range []client.ObjectList{&corev1.ConfigMapList{}, &corev1.SecretList{}, &corev1.ServiceList{}, &corev1.PodList{},
		&corev1.PersistentVolumeClaimList{}, &appsv1.StatefulSetList{}, &networkingv1.NetworkPolicyList{}} {
		must(t, c.List(t.Context(), list, client.InNamespace(namespace)))
		must(t, meta.EachListItem(list, func(item runtime.Object) error {
			if object := item.(client.Object); object.GetDeletionTimestamp() == nil {
				names = append(names, kindOf(object)+"/"+object.GetName())
			}
			return nil
		}))
	}
	return names
}

func TestAgainstAnAPIServer(t *testing.T) {
	c, err := Connect("south", kubeapi.Start(t))
	must(t, err)
	must(t, c.Create(t.Context(), &storagev1.StorageClass{ObjectMeta: metav1.ObjectMeta{Name: "disks"}, Provisioner: "example.com/disks"}))
	for name, test := range map[string]func(*testing.T, Cluster, *Plan){
		"restricted": testRestricted, "interrupted": testInterrupted, "foreign": testForeignObject, "storage": testStorage, "claims": testClaims,
	} {
		t.Run(name, func(t *testing.T) {
			must(t, c.Create(t.Context(), &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: name,
				Labels: map[string]string{"pod-security.kubernetes.io/enforce": "restricted"}}}))
			test(t, c, newPlan(t, name))
		})
	}
}

func testRestricted(t *testing.T, c Cluster, p *Plan) {
	limits := corev1.ResourceList{"limits.cpu": resource.MustParse("1"), "limits.memory": resource.MustParse("1Gi")}
	quota := &corev1.ResourceQuota{ObjectMeta: metav1.ObjectMeta{Namespace: p.Namespace, Name: "team"}, Spec: corev1.ResourceQuotaSpec{Hard: limits}}
	must(t, c.Create(t.Context(), quota))
	quota.Status = corev1.ResourceQuotaStatus{Hard: limits, Used: corev1.ResourceList{"limits.cpu": {}, "limits.memory": {}}}
	must(t, c.Status().Update(t.Context(), quota))
	query, check := *p, *p
	query.Query, query.Claim = []string{"list"}, nil
	check.Check = &Check{Timeout: time.Hour}
	check.Check.Spec.Image, check.Check.Spec.Command, check.Check.Spec.RunAsUser = "check:1", []string{"/check"}, new(int64(0))
	for _, plan := range []*Plan{p, &query, &check} {
		if _, err := c.Preflight(t.Context(), plan); err != nil {
			t.Errorf("%s: %v", plan.Record().Purpose, err)
		}
	}
	if left := objectsIn(t, c, p.Namespace); len(left) > 0 {
		t.Errorf("the preflight has created %v", left)
	}
}

// repeat interrupts an operation after each number of writes, until it succeeds.
func repeat(t *testing.T, c Cluster, operation func(Cluster) error) {
	t.Helper()
	for writes := 1; ; writes++ {
		if err := operation(Cluster{Name: c.Name, Client: &interrupted{c.Client, writes}}); !errors.Is(err, errInterrupted) {
			must(t, err)
			return
		}
	}
}

func testInterrupted(t *testing.T, c Cluster, p *Plan) {
	var r Record
	repeat(t, c, func(c Cluster) (err error) { r, err = c.Start(t.Context(), p); return err })
	complete := objectsIn(t, c, p.Namespace)
	if records, err := c.Restores(t.Context(), p.Namespace); err != nil || len(records) != 1 || len(complete) != 9 {
		t.Fatalf("%v, %v, %v", records, complete, err)
	}
	must(t, c.EndDownload(t.Context(), r))
	_, err := c.Start(t.Context(), p)
	must(t, err)
	want := slices.DeleteFunc(complete, func(name string) bool { return strings.HasSuffix(name, downloadSuffix) })
	if got := objectsIn(t, c, p.Namespace); !slices.Equal(got, want) || len(got) != 7 {
		t.Errorf("after the download and a repeated request: %v", got)
	}
	copied := &corev1.Secret{ObjectMeta: metav1.ObjectMeta{Namespace: p.Namespace, Name: "copy", Labels: r.meta("").Labels}}
	must(t, errors.Join(c.Create(t.Context(), copied), c.Create(t.Context(), p.pod(r))))
	repeat(t, c, func(c Cluster) error { _, err := c.Remove(t.Context(), r); return err })
	if got := objectsIn(t, c, p.Namespace); !slices.Equal(got, []string{"Secret/copy"}) {
		t.Errorf("after the deletion: %v", got)
	}
}

func testForeignObject(t *testing.T, c Cluster, p *Plan) {
	must(t, c.Create(t.Context(), p.claim(p.Record())))
	r, err := c.Start(t.Context(), p)
	if !errors.Is(err, ErrNameTaken) {
		t.Fatalf("a restore with an existing claim: %v", err)
	}
	_, err = c.Remove(t.Context(), r)
	if got := objectsIn(t, c, p.Namespace); err != nil || !slices.Equal(got, []string{"PersistentVolumeClaim/" + p.Name}) {
		t.Errorf("after the deletion: %v, %v", got, err)
	}
}

func testStorage(t *testing.T, c Cluster, p *Plan) {
	volume := &corev1.PersistentVolume{ObjectMeta: metav1.ObjectMeta{Name: "spare"}, Spec: corev1.PersistentVolumeSpec{StorageClassName: "static",
		Capacity: corev1.ResourceList{corev1.ResourceStorage: p.Claim.Size}, AccessModes: []corev1.PersistentVolumeAccessMode{corev1.ReadWriteOnce},
		PersistentVolumeSource: corev1.PersistentVolumeSource{HostPath: &corev1.HostPathVolumeSource{Path: "/data"}}}}
	must(t, errors.Join(c.Create(t.Context(), volume),
		c.Create(t.Context(), &storagev1.StorageClass{ObjectMeta: metav1.ObjectMeta{Name: "static"}, Provisioner: "example.com/disks"})))
	for class, want := range map[string]error{"": ErrNoStorageClass, "unknown": ErrNoStorageClass, "static": ErrExistingVolume, "disks": nil} {
		p.Claim.StorageClass = class
		if _, err := c.Preflight(t.Context(), p); !errors.Is(err, want) {
			t.Errorf("class %q: %v, want %v", class, err, want)
		}
	}
}

func testClaims(t *testing.T, c Cluster, p *Plan) {
	for name, want := range map[string]struct {
		fetch         corev1.ContainerStatus
		shared, stays bool
	}{
		"fetched":   {fetch: exited(ContainerFetch, 0)},
		"failed":    {fetch: exited(ContainerFetch, 1)},
		"not-empty": {fetch: exited(ContainerFetch, restorejob.ExitVolumeNotEmpty), stays: true},
		"unstarted": {fetch: corev1.ContainerStatus{Name: ContainerFetch}, stays: true},
		"shared":    {fetch: exited(ContainerFetch, 0), shared: true, stays: true},
	} {
		p.Name = name
		r, err := c.Start(t.Context(), p)
		must(t, err)
		claim, pod, other := p.claim(r), p.pod(r), p.pod(r)
		must(t, errors.Join(c.Get(t.Context(), client.ObjectKeyFromObject(claim), claim), c.Create(t.Context(), pod)))
		claim.Spec.VolumeName, claim.Finalizers, pod.Status.InitContainerStatuses = "pvc-"+string(claim.UID), nil, []corev1.ContainerStatus{want.fetch}
		must(t, errors.Join(c.Update(t.Context(), claim), c.Status().Update(t.Context(), pod)))
		if other.Name, other.Labels = "production", nil; want.shared {
			must(t, c.Create(t.Context(), other))
		}
		kept, err := c.Remove(t.Context(), r)
		must(t, err)
		if gone := apierrors.IsNotFound(c.Get(t.Context(), client.ObjectKeyFromObject(claim), claim)); gone == want.stays || (kept != "") != want.stays {
			t.Errorf("%s: the claim is deleted: %v, because %q", name, gone, kept)
		}
	}
}
