package manual

import (
	"crypto/sha256"
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

// chineseFolder has the README and the pages of its table "For users", under the same names.
const chineseFolder = root + "/docs/zh"

// translations maps each English page for users to its Chinese one.
func translations(t *testing.T, pages map[string]string) map[string]string {
	t.Helper()
	_, table, _ := strings.Cut(pages[root+"/README.md"], "## For users")
	table, _, _ = strings.Cut(table, "\n## ")
	chinese := map[string]string{root + "/README.md": chineseFolder + "/README.md"}
	for _, l := range link.FindAllStringSubmatch(table, -1) {
		if filepath.Dir(l[1]) == "docs" {
			chinese[filepath.Join(root, l[1])] = filepath.Join(chineseFolder, filepath.Base(l[1]))
		}
	}
	if len(chinese) == 1 {
		t.Fatal("README.md has no table of pages under the heading For users")
	}
	return chinese
}

// stamp is the first line of a translation. It names the English text that was translated.
func stamp(english string) string {
	sum := sha256.Sum256([]byte(english))
	return fmt.Sprintf("<!-- English text: %x -->\n", sum[:6])
}

// skeleton is the part of a page that no translation changes.
type skeleton struct {
	Headings, Commands, Names, Links []string
	TableRows                        int
}

var (
	comment  = regexp.MustCompile(`(?m)(^| +)# .*$`)
	tableRow = regexp.MustCompile(`(?m)^ *\|`)
)

// skeletonOf gives a link to a translation as a link to its English page.
func skeletonOf(path, page string, english map[string]string) skeleton {
	prose := Prose(page)
	s := skeleton{TableRows: len(tableRow.FindAllString(prose, -1))}
	for _, h := range heading.FindAllString(prose, -1) {
		s.Headings = append(s.Headings, strings.Fields(h)[0])
	}
	for _, b := range block.FindAllString(page, -1) {
		s.Commands = append(s.Commands, comment.ReplaceAllString(b, ""))
	}
	for _, name := range span.FindAllString(prose, -1) {
		s.Names = append(s.Names, strings.Join(strings.Fields(name), " "))
	}
	for _, l := range link.FindAllStringSubmatch(prose, -1) {
		target := linkTarget(path, l[1])
		if original, translated := english[target]; translated {
			target = original
		}
		s.Links = append(s.Links, target+"#"+l[2])
	}
	slices.Sort(s.Names)
	slices.Sort(s.Links)
	s.Names, s.Links = slices.Compact(s.Names), slices.Compact(s.Links)
	return s
}

func TestTheChinesePagesSayWhatTheEnglishOnesSay(t *testing.T) {
	pages := Pages(t, root)
	chinese, english := translations(t, pages), map[string]string{}
	for original, translation := range chinese {
		english[translation] = original
	}
	for original, translation := range chinese {
		page, exists := pages[translation]
		if !exists {
			t.Errorf("%s has no translation: write %s", original, translation)
			continue
		}
		if want := stamp(pages[original]); !strings.HasPrefix(page, want) {
			t.Errorf("%s has changed: translate the change in %s, and make this its first line: %s", original, translation, want)
		}
		if diff := cmp.Diff(skeletonOf(original, pages[original], english), skeletonOf(translation, page, english)); diff != "" {
			t.Errorf("%s differs from %s (-English +Chinese):\n%s", translation, original, diff)
		}
	}
	for path := range pages {
		if filepath.Dir(path) == chineseFolder && english[path] == "" {
			t.Errorf("%s translates no page of the README's table For users", path)
		}
	}
}
