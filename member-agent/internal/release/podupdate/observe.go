package podupdate

import (
	"context"
	"slices"
	"strconv"
	"strings"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"

	"tripod.dev/tripod/member-agent/internal/release/podupdate/plan"
	"tripod.dev/tripod/member-agent/internal/release/portcheck"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

const portRetryDelay = 500 * time.Millisecond

// observe reads the workload's ReplicaSets, pods and Services from the cache.
func (p *pass) observe(ctx context.Context) error {
	w := p.workload
	if w.status.observed && w.status.updateRevision != "" {
		p.revisions[w.status.updateRevision] = versionOf(w.template)
	}
	p.replicaSets = findReplicaSets(p.cache, p.UID)
	var others []*corev1.Pod
	for _, object := range p.runningPods() {
		set := slices.IndexFunc(p.replicaSets, func(set *replicaSet) bool { return set.object.UID == controllerUID(object) })
		switch {
		case set >= 0:
			p.addPod(object, plan.Pod{ReplicaSet: p.replicaSets[set].object.Name, Version: p.replicaSets[set].version})
		case controllerUID(object) == p.UID && p.Key.Kind == kindStatefulSet:
			version, err := p.revisionVersion(ctx, object.Labels[appsv1.StatefulSetRevisionLabel])
			if err != nil {
				return err
			}
			ordinal, _ := strconv.Atoi(strings.TrimPrefix(object.Name, p.Key.Name+"-"))
			ordinal -= int(ptr.Deref(w.object.(*appsv1.StatefulSet).Spec.Ordinals, appsv1.StatefulSetOrdinals{}).Start)
			p.addPod(object, plan.Pod{Version: version, Ordinal: ordinal, Terminating: ordinal < 0 || ordinal >= w.replicas})
		case object.DeletionTimestamp == nil && trueCondition(object, corev1.PodReady) != nil && object.Labels[batchv1.JobNameLabel] == "":
			others = append(others, object)
		}
	}
	p.checkPorts(ctx)
	p.services = findServices(p.cache, &p.record, p.pods, others)
	p.services.observeEndpoints(p.pods)
	p.status = &agentv1.PodUpdateStatus{Replicas: int32(w.replicas), Base: podSet(w, p.pods, p.Base.Version), Hosts: w.hosts()}
	if p.Candidate.Version != "" {
		p.status.Candidate = podSet(w, p.pods, p.Candidate.Version)
	}
	return nil
}

// runningPods omits a pod whose grace period is over, because its node may be gone.
func (p *pass) runningPods() []*corev1.Pod {
	return list(p.cache, func(o *corev1.Pod) bool {
		return o.Status.Phase != corev1.PodFailed && o.Status.Phase != corev1.PodSucceeded && (o.DeletionTimestamp == nil || o.DeletionTimestamp.After(p.now))
	})
}

// checkPorts makes a new pod count as unready until it accepts connections on the ports of its Services.
func (p *pass) checkPorts(ctx context.Context) {
	for _, pod := range p.pods {
		key, desired := [2]string{pod.UID, pod.Version}, pod.Version == p.Base.Version || pod.Version == p.Candidate.Version
		if !pod.Ready || !desired || pod.Terminating || pod.Serving != "" || pod.Version == p.State.Origin || p.answered[key] {
			continue
		}
		if err := portcheck.Check(ctx, pod.object, p.Desired.Ports); err != nil {
			pod.Ready, pod.Available, p.refusal = false, false, err.Error()
			p.recheckIn(portRetryDelay)
		} else {
			p.answered[key] = true
		}
	}
}

func (p *pass) addPod(object *corev1.Pod, observed plan.Pod) *pod {
	observed.UID, observed.Marks = string(object.UID), marksOf(object)
	restarted := true
	if object.Annotations[annotationReplaced] != "" && p.Retirement == nil {
		if version := object.Labels[labelVersion]; p.InPlace {
			observed.Version = version
		} else if version != observed.Version {
			observed.Version = versionPatched
		}
		observed.Restarting, restarted = restartProgress(object)
	}
	if ready := trueCondition(object, corev1.PodReady); ready != nil && restarted {
		observed.Ready, observed.Available = true, true
		if p.Retirement == nil && p.workload.minReady > 0 {
			left := readySince(object, ready).Add(p.workload.minReady).Sub(p.now)
			observed.Available = left <= 0
			p.recheckIn(left)
		}
	}
	observed.AwaitsReadinessGates = !observed.Ready && restarted && len(object.Spec.ReadinessGates) > 0 && trueCondition(object, corev1.ContainersReady) != nil
	if object.DeletionTimestamp != nil {
		observed.Terminating = true
		p.recheckIn(object.DeletionTimestamp.Sub(p.now))
	}
	p.pods = append(p.pods, &pod{Pod: observed, object: object})
	return p.pods[len(p.pods)-1]
}

func podSet(w *workload, pods []*pod, version string) *agentv1.PodSet {
	set := &agentv1.PodSet{Selector: w.selector.String() + "," + labelVersion + "=" + version}
	for _, pod := range pods {
		if pod.Version == version && pod.Available && !pod.Terminating {
			set.Ready++
			if host := HostOf(pod.object); host != "" {
				set.Hosts = append(set.Hosts, host)
			}
		}
	}
	return set
}

func (p *pass) snapshot(blocked bool) plan.Snapshot {
	s := plan.Snapshot{
		Now: p.now, Policy: p.Desired.Policy, Replicas: p.workload.replicas, Base: p.Base.Version, Candidate: p.candidateVersion(), Share: p.Share,
		Blocked: blocked, State: p.State, Routes: p.services.routes(p.update), IdleSince: p.idleSince,
	}
	switch {
	case p.InPlace:
		s.Method = plan.PatchImages
	case p.Key.Kind == kindStatefulSet:
		s.Method = plan.DeletePods
	}
	if set, ok := p.workload.object.(*appsv1.StatefulSet); ok {
		s.OrderedReady = set.Spec.PodManagementPolicy != appsv1.ParallelPodManagement
	}
	if p.workload.status.observed {
		s.Template = versionOf(p.workload.template)
	}
	for _, pod := range p.pods {
		s.Pods = append(s.Pods, pod.Pod)
	}
	for _, set := range p.replicaSets {
		annotated := set.object.Annotations[annotationDesiredReplicas] != ""
		s.ReplicaSets = append(s.ReplicaSets, plan.ReplicaSet{Name: set.object.Name, Version: set.version, Replicas: set.replicas(), Annotated: annotated})
	}
	return s
}
