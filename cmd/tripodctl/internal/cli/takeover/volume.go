package takeover

import (
	"context"
	_ "embed"
	"fmt"
	"path"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
)

//go:embed volume.sh
var volumeScript string

// maxSocketPath is the longest path of a Unix socket on Linux.
const maxSocketPath = 107

// layout says where the database's files are, and where the guard will keep them.
type layout struct {
	mysqlLayout
	// data is the data directory before the takeover, and dataMount the mount point of its volume.
	data, dataMount string
	// volume is the guard's --volume: dataMount, or data if the guard cannot use dataMount.
	volume string
	// walMount is the mount point of a separate WAL volume, or is empty.
	walMount string
	// pgBackRest is true when the container has or uses pgBackRest.
	pgBackRest bool
}

func (l layout) guardedData() string     { return path.Join(l.volume, "data") }
func (l layout) socketDirectory() string { return path.Join(l.volume, "run") }

// storage relates the running container's mounts to the volumes of its StatefulSet.
type storage struct {
	inspection
	set       *appsv1.StatefulSet
	container *corev1.Container
}

func volumeNamed(pod *corev1.PodSpec, name string) (source corev1.VolumeSource) {
	if i := slices.IndexFunc(pod.Volumes, func(v corev1.Volume) bool { return v.Name == name }); i >= 0 {
		source = pod.Volumes[i].VolumeSource
	}
	return source
}

func hasClaimTemplate(set *appsv1.StatefulSet, name string) bool {
	return slices.ContainsFunc(set.Spec.VolumeClaimTemplates, func(c corev1.PersistentVolumeClaim) bool { return c.Name == name })
}

// persistent is true for a volume whose content survives the deletion of the pod.
func persistent(set *appsv1.StatefulSet, name string) bool {
	source := volumeNamed(&set.Spec.Template.Spec, name)
	return hasClaimTemplate(set, name) || source.PersistentVolumeClaim != nil || source.HostPath != nil
}

// mountOf returns the template's mount that holds file. It is nil for the container's root file
// system, and for a directory that the container runtime has mounted for a VOLUME of the image.
func (s storage) mountOf(file string) *corev1.VolumeMount {
	if i := slices.Index(s.inspection["mountpath"], s.mountPointOf(file)); i >= 0 {
		return &s.container.VolumeMounts[i]
	}
	return nil
}

// atRisk describes each part of the database that the deletion of the pod would destroy.
func (s storage) atRisk() (parts []string) {
	data := s.first("data")
	check := func(what, directory string) {
		point := s.mountPointOf(directory)
		switch m := s.mountOf(directory); {
		case directory != data && within(data, directory) && point == s.mountPointOf(data):
		case m != nil && persistent(s.set, m.Name):
		case m != nil:
			parts = append(parts, fmt.Sprintf("%s %s is on volume %s, which is neither a PersistentVolumeClaim nor a hostPath", what, directory, m.Name))
		case point == "/":
			parts = append(parts, fmt.Sprintf("%s %s is on the container's root file system", what, directory))
		default:
			parts = append(parts, fmt.Sprintf("%s %s is on a mount at %s that the StatefulSet does not declare, such as a VOLUME of the image", what, directory, point))
		}
	}
	check("the data directory", data)
	check("the WAL directory", s.first("wal"))
	for _, directory := range s.inspection["tablespace"] {
		check("the tablespace directory", directory)
	}
	return parts
}

// claimForRescue returns the mount path of a persistent volume, preferably the one above the data directory.
func (s storage) claimForRescue() (found string) {
	for i, m := range s.container.VolumeMounts {
		point := s.inspection["mountpath"][i]
		if persistent(s.set, m.Name) && !m.ReadOnly && (found == "" || within(point, s.first("data"))) {
			found = point
		}
	}
	return found
}

// refuseEphemeral fails when a restart would lose data. That error stands alone, because the
// remedy of many other findings is a restart.
func (t *examination) refuseEphemeral(s storage, db survey) error {
	parts := s.atRisk()
	if len(parts) == 0 {
		return nil
	}
	refusal := fmt.Sprintf("%s cannot be protected, and nothing was changed. DO NOT RESTART OR DELETE pod %s, because that would destroy the database:\n- %s",
		t.Set, t.pod().Name, strings.Join(parts, "\n- "))
	if db.mysql != nil {
		return fmt.Errorf("%s\nTo rescue the data, take a dump of all databases now.\n%s", refusal, migrationAdvice)
	}
	kubectl := fmt.Sprintf("kubectl --context %s -n %s", t.Cluster, t.Set.Namespace)
	exec := fmt.Sprintf("%s exec %s -c %s --", kubectl, t.pod().Name, s.container.Name)
	move := "Then mount a PersistentVolumeClaim at the data directory, and restore the dump."
	if claim := s.claimForRescue(); claim != "" && len(s.inspection["tablespace"]) == 0 {
		target := shellQuote(path.Join(claim, "pgdata-rescued"))
		move = fmt.Sprintf(
			"Then copy the database to the PersistentVolumeClaim, "+
				"and restart it from there:\n  %s pg_basebackup -U %s -c fast -D %s\n  %s set env statefulset/%s -c %s PGDATA=%[3]s",
			exec, shellQuote(db.Superuser), target, kubectl, t.Set.Name, s.container.Name)
	}
	return fmt.Errorf("%s\nTo rescue the data, stop all writes and take a dump:\n  %s pg_dumpall -U %s > dump.sql\n%s\n%s",
		refusal, exec, shellQuote(db.Superuser), move, migrationAdvice)
}

func shellQuote(word string) string {
	if strings.Trim(strings.ToLower(word), "abcdefghijklmnopqrstuvwxyz0123456789_-./") == "" {
		return word
	}
	return "'" + strings.ReplaceAll(word, "'", `'\''`) + "'"
}

// checkRunningPod reports a template whose next pod would not get the volumes of the running one.
func (s storage) checkRunningPod(pod *corev1.Pod, f *findings) {
	i := slices.IndexFunc(pod.Spec.Containers, func(c corev1.Container) bool { return c.Name == s.container.Name })
	for _, m := range slices.Compact([]*corev1.VolumeMount{s.mountOf(s.first("data")), s.mountOf(s.first("wal"))}) {
		mounted := i >= 0 && slices.ContainsFunc(pod.Spec.Containers[i].VolumeMounts, func(r corev1.VolumeMount) bool { return equality.Semantic.DeepEqual(r, *m) })
		if !mounted || !equality.Semantic.DeepEqual(volumeNamed(&pod.Spec, m.Name), volumeNamed(podSpecOf(s.set), m.Name)) {
			f.miss("the StatefulSet's template mounts a different volume at %s than the running pod does, "+
				"so a restart would not find the database: change the template back", m.MountPath)
		}
	}
}

// podSpecOf returns the spec of the StatefulSet's first pod, with its claim templates as volumes.
func podSpecOf(set *appsv1.StatefulSet) *corev1.PodSpec {
	pod := set.Spec.Template.Spec.DeepCopy()
	pod.Volumes = slices.DeleteFunc(pod.Volumes, func(v corev1.Volume) bool { return hasClaimTemplate(set, v.Name) })
	for _, claim := range set.Spec.VolumeClaimTemplates {
		pod.Volumes = append(pod.Volumes, corev1.Volume{Name: claim.Name, VolumeSource: corev1.VolumeSource{
			PersistentVolumeClaim: &corev1.PersistentVolumeClaimVolumeSource{ClaimName: claim.Name + "-" + set.Name + "-0"}}})
	}
	return pod
}

// chooseLayout gives the guard the root of the data volume. If something there is in the guard's
// way, such as the official image's VOLUME, the guard gets the data directory itself.
func (t *examination) chooseLayout(ctx context.Context, found inspection) (layout, error) {
	data := found.first("data")
	l := layout{data: data, dataMount: found.mountPointOf(data)}
	var conflicts []string
	for _, l.volume = range slices.Compact([]string{l.dataMount, data}) {
		output, err := t.script(ctx, t.Cluster, volumeScript, l.volume)
		if err != nil {
			return l, fmt.Errorf("cannot inspect the database's volume: %w", err)
		}
		if conflicts = l.conflicts(parseInspection(output), found["mount"]); len(conflicts) == 0 {
			break
		}
	}
	for _, conflict := range conflicts {
		t.miss("Tripod needs %s for its own files, but that path is in use. Rename the existing file or directory", conflict)
	}
	if len(l.socketDirectory()+"/.s.PGSQL.65535") > maxSocketPath {
		t.miss("the directory path %s is too long for the database's Unix socket. Mount the volume at a shorter path", l.socketDirectory())
	}
	switch link, wal := found.first("wallink"), found.first("wal"); {
	case link == "":
	case within(data, wal):
		t.miss("pg_wal is a link to %s inside the data directory, which Tripod will rename. Replace the link with that directory", link)
	case path.Clean(link) != wal:
		t.miss("pg_wal is a link to %s, which may not resolve after Tripod moves the data directory. Point the link at the absolute path %s", link, wal)
	case found.mountPointOf(wal) != l.dataMount:
		l.walMount = found.mountPointOf(wal)
		t.note("WAL is on a separate volume at %s, and every standby will keep its WAL there too.", l.walMount)
	}
	return l, nil
}

// conflicts lists the paths that keep the guard from using l.volume.
func (l layout) conflicts(volume inspection, mountPoints []string) []string {
	paths := slices.DeleteFunc(volume["occupied"], func(occupied string) bool { return occupied == l.data && occupied == l.guardedData() })
	for _, file := range volume["database"] {
		if !within(l.data, file) {
			paths = append(paths, path.Dir(file))
		}
	}
	for _, point := range mountPoints { // a mount inside the data directory is reported on its own
		if !within(l.data, point) && (within(l.guardedData(), point) || point == l.socketDirectory()) {
			paths = append(paths, point)
		}
	}
	return paths
}
