package access

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
)

// codeInOtherKinds has a spec for each kind that a team may write, except Placements and ReleaseOrders. CODE stands for an
// image or a command, which the hub must refuse. TEMPLATE stands for the marker of an object that must reach no cluster.
var codeInOtherKinds = map[string][]string{
	"Dataset":       {database, "spec: {driver: postgresql, members: [{cluster: north-1, parameters: {archive_command: CODE}}]}"},
	"Application":   {"spec: {}", "spec: {standby: {selector: {matchLabels: {a: none}}, clusters: [{name: north-1, registries: {a: a.test}}, {name: north-2, registries: {a: CODE.test}}]}}"},
	"GlobalService": {"spec: {host: a.NAMESPACE.example.test, drivers: [Service], clusterServices: [{name: db, port: 5432}], endpoints: [{cluster: north-1, address: 192.0.2.1, port: 30432}], proxy: {image: CODE}}"},
	"BackupPolicy":  {strings.Replace(backingUp, "image: ", "image: CODE", 1), strings.Replace(archiving, "keySecret: key", "keySecret: key, sidecar: {image: CODE}", 1)},
	"Isolation":     {"spec: {cluster: north-1, kind: Pod, name: a, cause: test}"},
	"KeySpace": {keySpace("cells: [{name: cell}]", "template: {objects: ["+strings.Join([]string{
		manifest("ConfigMap ${cell}", "data: {a: TEMPLATE}", ownedBy("unstaged")), manifest("Placement ${cell}", placing("ConfigMap", "'${cell}'")),
		manifest("Application ${cell}", "spec: {datasets: ['${cell}-db']}"), manifest("Dataset ${cell}-db", database),
	}, ", ")+"]}")},
}

func ownedBy(placement string) string {
	return "labels: {tripod.dev/place: 'true', owner: " + placement + "}"
}

// placementSpec selects the templates that have one of some owners.
func (s *sequence) placementSpec(owners, more string) string {
	var resources []string
	for _, kind := range s.templateKinds {
		resources = append(resources, fmt.Sprintf("{apiVersion: %s, kind: %s, labelSelector: {matchExpressions: [{key: owner, operator: In, values: [%s]}]}}",
			versionOf(kind), kind, owners))
	}
	return fmt.Sprintf("spec: {resources: [%s], clusters: {names: [north-1]}, %s}", strings.Join(resources, ", "), more)
}

// apply creates, patches or deletes an object, and reports whether the hub has accepted a creation or a patch.
func (s *sequence) apply(t *testing.T, user *actor, name, text string, deleteOneIn int) bool {
	write, action := func(ctx context.Context) error { return user.patch(ctx, name, text) }, "patch "
	deletes := s.IntN(deleteOneIn) == 0
	if _, err := user.read(t.Context(), name); err != nil {
		write, action = func(ctx context.Context) error { return user.create(ctx, text) }, "create "
	} else if deletes {
		s.record(t, "delete "+name, user.delete(t.Context(), name))
		return false
	}
	return s.record(t, action+text, write(t.Context()))
}

func (s *sequence) randomTemplate() (name, text string) {
	kind := s.pick(s.templateKinds...)
	name = kind + " " + s.name + "/" + s.pick("a", "a", "b", "a-credentials")
	image := "'a" + s.pick(pinned, pinned, pinned, ":latest") + "'"
	job := "spec: {template: {spec: {restartPolicy: Never, containers: [{name: a, image: " + image + "}]}}}"
	body := map[string]string{
		"RoleBinding": binds("ClusterRole", "view", "friend"), "Service": "spec: {clusterIP: None}", "Job": job,
		"Deployment": strings.Replace(workload(""), "image: a", "image: "+image, 1), "CronJob": "spec: {schedule: '@daily', jobTemplate: {" + job + "}}",
	}[kind]
	exemption := s.pick("", "", "helm.sh/hook: pre-upgrade", "argocd.argoproj.io/hook: PreSync", "tripod.dev/created-by: protect")
	return name, manifest(name, body, ownedBy(s.pick("staged", "staged", "staged", "second", "unstaged", "none")), "annotations: {code: "+s.marker()+", "+exemption+"}")
}

func (s *sequence) writeTemplate(t *testing.T) {
	name, text := s.randomTemplate()
	s.apply(t, s.team, name, text, 4)
}

func (s *sequence) writeThroughGateway(t *testing.T) {
	name, text := s.randomTemplate()
	s.apply(t, s.team.through("/clusters/north-1"), name, text, 4)
}

func (s *sequence) writePlacement(t *testing.T) {
	own := s.pick("staged", "second", "second", "unstaged")
	release := s.pick(forOrders, forOrders, forOrders, strings.Replace(forOrders, "Manual", "Automatic", 1), "release: null")
	overrides := s.pick("overrides: null", "overrides: null", overriding(s.templateKinds[2*s.IntN(2)], "/metadata/labels/code", s.marker()))
	spec := s.placementSpec(s.pick(own, own, "none", own+", staged", own+", unstaged"), release+", "+overrides)
	name := "Placement " + s.name + "/" + own
	s.apply(t, s.team, name, manifest(name, spec, "annotations: {tripod.dev/deploy-unreleased: 'true'}"), 6)
}

func (s *sequence) requestRelease(t *testing.T) {
	name, request := "Placement "+s.name+"/"+s.pick("staged", "second"), releaseRequest(s.Int64N(5))
	s.record(t, "patch "+name+" "+request, s.team.patch(t.Context(), name, request))
}

func (s *sequence) writeOtherKind(t *testing.T) {
	kind := s.pick(slices.Sorted(maps.Keys(codeInOtherKinds))...)
	name, spec, marker := kind+" "+s.name+"/a", s.pick(codeInOtherKinds[kind]...), s.marker()
	text := manifest(name, strings.NewReplacer("CODE", marker, "TEMPLATE", marker, "NAMESPACE", s.name).Replace(spec))
	if !strings.Contains(spec, "CODE") {
		s.apply(t, s.team, name, text, 3)
	} else if s.apply(t, s.team.onTrial(), name, text, 3) {
		s.violate("the hub accepted %s", text)
	}
}
