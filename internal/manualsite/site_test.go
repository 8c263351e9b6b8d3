package manualsite

import (
	"io/fs"
	"net/http"
	"net/http/httptest"
	"path"
	"regexp"
	"strings"
	"testing"
	"testing/fstest"

	"tripod.dev/tripod"
)

func get(pages fs.FS, name string) (status int, body string) {
	response := httptest.NewRecorder()
	Handler(pages).ServeHTTP(response, httptest.NewRequest(http.MethodGet, "/"+name, nil))
	return response.Code, response.Body.String()
}

func TestAPageGetsDocsifysLinksAndAnchors(t *testing.T) {
	pages := fstest.MapFS{
		"docs/a.md":    {},
		"docs/zh/b.md": {Data: []byte("<!-- stamp -->\n# It's `b`\n## 地址\n## 限制 <a id=\"limits\"></a>\n[a\nb](../a.md#7d) [c](#limits) [d](../../x.go)\n```sh\n# [e](f)\n```\n")},
	}
	const want = "# It's `b` :id=its-b\n## 地址\n## 限制 :id=limits\n[a\nb](/docs/a.md?id=_7d) [c](/docs/zh/b.md?id=limits) <abbr title=\"x.go\">d</abbr>\n```sh\n# [e](f)\n```\n"
	if _, got := get(pages, "docs/zh/b.md"); got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
}

func TestOnlyTheSiteIsServed(t *testing.T) {
	for name, want := range map[string]int{"": 200, "manual.js": 200, "docs/pictures/console-wall.png": 200, "docs/absent.md": 404, "../go.mod": 404, "docs": 404} {
		if status, _ := get(tripod.Manual, name); status != want {
			t.Errorf("%q has the status %d, want %d", name, status, want)
		}
	}
}

func TestTheNavigationOfEachLanguageHasAllItsPages(t *testing.T) {
	for _, directory := range []string{"docs", "docs/zh"} {
		_, navigation := get(tripod.Manual, directory+"/_sidebar.md")
		names, _ := fs.Glob(tripod.Manual, directory+"/*.md")
		for _, name := range names {
			if path.Base(name) != "README.md" && !strings.Contains(navigation, "(/"+name+")") {
				t.Errorf("%s is in no table of its README", name)
			}
		}
	}
}

func TestEveryLinkOfTheSiteHasItsAnchor(t *testing.T) {
	anchored := regexp.MustCompile(`\]\(/([^)?]+)\?id=_?([^)]+)\)`)
	served := map[string]string{}
	_ = fs.WalkDir(tripod.Manual, ".", func(name string, _ fs.DirEntry, _ error) error {
		_, served[name] = get(tripod.Manual, name)
		return nil
	})
	for name, text := range served {
		for _, l := range anchored.FindAllStringSubmatch(text, -1) {
			if target := served[l[1]]; !strings.Contains(target, " :id="+l[2]+"\n") && !strings.Contains(target, `<a id="`+l[2]+`">`) {
				t.Errorf("%s: %s has no anchor %s", name, l[1], l[2])
			}
		}
	}
}
