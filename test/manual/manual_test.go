package manual

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

const root = "../.."

var (
	link    = regexp.MustCompile(`\]\(([^):#]*)#?([^):]*)\)`)
	heading = regexp.MustCompile(`(?m)^#+ (.*)`)
)

// linkTarget is the file to which a link on a page leads.
func linkTarget(page, relative string) string {
	if relative == "" {
		return page
	}
	return filepath.Join(filepath.Dir(page), relative)
}

func TestLinksLeadSomewhere(t *testing.T) {
	pages := Pages(t, root)
	dropped, explicit := regexp.MustCompile(`[^\w -]`), regexp.MustCompile(`<a id="([^"]+)">`)
	anchors := map[string]bool{}
	for path, page := range pages {
		for _, h := range heading.FindAllStringSubmatch(Prose(page), -1) {
			anchors[path+"#"+strings.ReplaceAll(dropped.ReplaceAllString(strings.ToLower(h[1]), ""), " ", "-")] = true
		}
		for _, a := range explicit.FindAllStringSubmatch(page, -1) {
			anchors[path+"#"+a[1]] = true
		}
	}
	for path, page := range pages {
		for _, l := range link.FindAllStringSubmatch(Prose(page), -1) {
			target := linkTarget(path, l[1])
			if _, err := os.Stat(target); err != nil || l[2] != "" && !anchors[target+"#"+l[2]] {
				t.Errorf("%s: the link %s leads nowhere", path, l[0][1:])
			}
		}
	}
	alerts, err := os.ReadFile(root + "/deploy/hub/alerts.yaml")
	if err != nil {
		t.Fatal(err)
	}
	for _, l := range regexp.MustCompile(`runbook: (docs/[^#\s]+)(#\S+)?`).FindAllStringSubmatch(string(alerts), -1) {
		if page := filepath.Join(root, l[1]); pages[page] == "" || l[2] != "" && !anchors[page+l[2]] {
			t.Errorf("the alerts' %s leads nowhere", l[0])
		}
	}
}

func TestMakeHasTheTargetsThatPagesName(t *testing.T) {
	included, err := filepath.Glob(root + "/make/*.mk")
	if err != nil {
		t.Fatal(err)
	}
	var makefile []byte
	for _, path := range append(included, root+"/Makefile") {
		text, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		makefile = append(makefile, text...)
	}
	for path, page := range Pages(t, root) {
		for _, call := range Calls(page, "make") {
			if target := call.Arguments[0]; !strings.Contains(string(makefile), "\n"+target+":") {
				t.Errorf("%s: there is no `make %s`", path, target)
			}
		}
	}
}

func TestSourceFilesThatPagesNameExist(t *testing.T) {
	var files strings.Builder
	filepath.WalkDir(root, func(path string, _ os.DirEntry, _ error) error {
		files.WriteString(path + "\n")
		return nil
	})
	name := regexp.MustCompile("`(?:\\.\\./)*(\\w[\\w/-]*\\.go)`")
	for path, page := range Pages(t, root) {
		for _, found := range name.FindAllStringSubmatch(page, -1) {
			if !strings.Contains(files.String(), "/"+found[1]+"\n") {
				t.Errorf("%s: there is no file %s", path, found[1])
			}
		}
	}
}
