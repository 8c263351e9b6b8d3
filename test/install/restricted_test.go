package install

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/yaml"

	"tripod.dev/tripod/deploy/ledger"
	"tripod.dev/tripod/test/manual"
	"tripod.dev/tripod/test/restricted"
)

// privileged lists the pods that do not meet the level restricted, by source and first container. docs/non-root.md lists them too.
var privileged = map[string]string{
	"hub chart with hostNetwork: hub":         "the value is off by default",
	"deploy/ledger: database":                 "the lab's example uses a hostPath",
	"deploy/cells/20-keyspace.yaml: database": "the lab's example uses a hostPath",
	"deploy/mariadb/ledger.yaml: database":    "the lab's example uses a hostPath",
	"deploy/mysql/ledger.yaml: database":      "the lab's example uses a hostPath",
	"deploy/postgresql/plain.yaml: postgres":  "it stands for a user's database before Tripod",
	"deploy/miniflux/database.yaml: postgres": "it stands for a user's database before Tripod",
	"deploy/miniflux/miniflux.yaml: miniflux": "it stands for a user's application before Tripod",
}

// podSpecsIn finds the pod specs at any depth of a YAML stream. It ignores the placeholders of templates.
func podSpecsIn(t *testing.T, manifest string) (pods []*corev1.PodSpec) {
	var visit func(node any)
	visit = func(node any) {
		switch node := node.(type) {
		case []any:
			for _, child := range node {
				visit(child)
			}
		case map[string]any:
			if node["containers"] != nil {
				pods = append(pods, &corev1.PodSpec{})
				if err := yaml.UnmarshalStrict(must(yaml.Marshal(node)), pods[len(pods)-1]); err != nil {
					t.Fatal(err)
				}
			}
			for _, child := range node {
				visit(child)
			}
		}
	}
	for document := range strings.SplitSeq(manifest, "\n---\n") {
		if !strings.Contains(document, "containers") {
			continue
		}
		var tree any
		if err := yaml.Unmarshal([]byte(document), &tree); err != nil {
			t.Fatal(err)
		}
		visit(tree)
	}
	return pods
}

func shippedManifests(t *testing.T) map[string]string {
	p := newPerson(t)
	p.run(`cp -r "$SOURCE"/deploy/agent/kustomize/ceph .; mkdir mine; touch mine/ceph.conf mine/keyring`)
	ceph := manual.Manifests(t, "ceph", "Deploy the hook")
	p.write("mine/hooks.yaml", ceph[0])
	p.write("mine/kustomization.yaml", ceph[1])
	p.write("mine/agent.yaml", render(joining))
	all := map[string]string{
		"agent chart": render(joining), "agent with the Ceph hook": p.run("kubectl kustomize mine"),
		"hub chart": p.run(templateHub), "hub chart with hostNetwork": p.run(templateHub + "--set hostNetwork=true"),
		"docs/databases.md": manual.Manifests(t, "databases", "Create a database")[0],
		"docs/mariadb.md":   manual.Manifests(t, "mariadb", "Create a database")[0],
		"deploy/ledger":     string(must(ledger.Render(ledger.Params{Clusters: []ledger.Cluster{{Name: "a", Region: "r", Address: "192.0.2.1"}}}))),
	}
	for _, path := range must(filepath.Glob("../../deploy/*/*.yaml")) {
		if text := string(must(os.ReadFile(path))); strings.Contains(text, "containers:") && !strings.Contains(path, "/ledger/") {
			all[strings.TrimPrefix(path, "../../")] = text
		}
	}
	return all
}

func TestShippedPodsMeetTheLevelRestricted(t *testing.T) {
	var exempted []string
	for source, manifest := range shippedManifests(t) {
		pods := podSpecsIn(t, manifest)
		if len(pods) == 0 {
			t.Errorf("%s has no pod", source)
		}
		for _, pod := range pods {
			if name := source + ": " + pod.Containers[0].Name; privileged[name] == "" {
				restricted.Require(t, name, pod)
			} else if restricted.Violations(t, pod) != "" {
				exempted = append(exempted, name)
			}
		}
	}
	for name := range privileged {
		if !slices.Contains(exempted, name) {
			t.Errorf("%s needs no exemption", name)
		}
	}
}

// createsNoPod lists the packages whose pod specs never run.
var createsNoPod = []string{"failover/driver/restore", "hub/internal/archiving", "member-agent/internal/release/podupdate", "member-agent/reporter",
	"placement/internal/imagecontroller"}

func TestEveryPackageThatGeneratesAPodEvaluatesIt(t *testing.T) {
	generates, evaluates := map[string]bool{}, map[string]bool{}
	literal := regexp.MustCompile(`corev1\.PodSpec\{[^}]`)
	err := fs.WalkDir(os.DirFS("../.."), ".", func(path string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case entry.IsDir() && (slices.Contains([]string{"test", "bin", "node_modules"}, entry.Name()) || path != "." && strings.ContainsAny(path[:1], "._")):
			return fs.SkipDir
		case filepath.Ext(path) != ".go":
			return nil
		}
		text := must(os.ReadFile(filepath.Join("../..", path)))
		if strings.HasSuffix(path, "_test.go") {
			evaluates[filepath.Dir(path)] = evaluates[filepath.Dir(path)] || strings.Contains(string(text), "restricted.Require(")
		} else if literal.Match(text) {
			generates[filepath.Dir(path)] = true
		}
		return nil
	})
	if err != nil || len(generates) == 0 {
		t.Fatalf("found no package that generates a pod: %v", err)
	}
	for directory := range generates {
		if !evaluates[directory] && !slices.Contains(createsNoPod, directory) {
			t.Errorf("package %s generates a pod, and none of its tests calls restricted.Require", directory)
		}
	}
}
