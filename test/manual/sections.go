package manual

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var (
	// headingOrBlock matches a code block as a whole, so that a comment in it is not mistaken for a heading.
	headingOrBlock = regexp.MustCompile("(?ms)^(#+) ([^\n]*)|^( *)```(\\w*)\n(.*?)^ *```")
	// exampleAddress matches the networks that RFC 5737 reserves for documentation.
	exampleAddress = regexp.MustCompile(`\b(192\.0\.2|198\.51\.100|203\.0\.113)\.\d+`)
)

// codeBlock is a fenced block without its indentation.
type codeBlock struct {
	language, text string
	// headings has the heading of each level above the block.
	headings [6]string
}

// isIn reports whether the block is in a section or one of its subsections. The empty section is the whole page.
func (b codeBlock) isIn(section string) bool {
	return section == "" || slices.Contains(b.headings[:], section)
}

func codeBlocks(page string) (blocks []codeBlock) {
	var headings [6]string
	for _, found := range headingOrBlock.FindAllStringSubmatch(page, -1) {
		if level := len(found[1]); level > 0 {
			headings[level-1] = found[2]
			clear(headings[level:])
			continue
		}
		text := strings.ReplaceAll("\n"+found[5], "\n"+found[3], "\n")[1:]
		blocks = append(blocks, codeBlock{language: found[4], text: text, headings: headings})
	}
	return blocks
}

// Commands returns the sh blocks of a section of docs/PAGE.md, including its subsections. The empty section is the whole page.
// Pass page and section as string literals: TestEveryCommandBlockIsRunByATest finds the calls in the source code.
func Commands(t *testing.T, page, section string) []string {
	t.Helper()
	return blocksOf(t, page, section, "sh")
}

// Manifests returns the yaml blocks of a section, which it selects as Commands does.
func Manifests(t *testing.T, page, section string) []string {
	t.Helper()
	return blocksOf(t, page, section, "yaml")
}

// Programs returns the blocks of a programming language in a section, which it selects as Commands does.
func Programs(t *testing.T, page, section, language string) []string {
	t.Helper()
	return blocksOf(t, page, section, language)
}

func blocksOf(t *testing.T, page, section, language string) (texts []string) {
	t.Helper()
	content, err := os.ReadFile(filepath.Join(repositoryRoot(t), "docs", page+".md"))
	if err != nil {
		t.Fatal(err)
	}
	for _, b := range codeBlocks(string(content)) {
		if b.language == language && b.isIn(section) {
			texts = append(texts, b.text)
		}
	}
	if len(texts) == 0 {
		t.Fatalf("docs/%s.md has no %s block in the section %q", page, language, section)
	}
	return texts
}

func repositoryRoot(t *testing.T) string {
	t.Helper()
	dir, err := os.Getwd()
	for ; err == nil && dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		if _, err := os.Stat(filepath.Join(dir, "go.mod")); err == nil {
			return dir
		}
	}
	t.Fatalf("the test does not run inside the repository: %v", err)
	return ""
}

// Substitute replaces the placeholders of an example, given as pairs of old and new text. It fails the test if an example
// IP address remains, so that no test connects to one.
func Substitute(t *testing.T, example string, pairs ...string) string {
	t.Helper()
	example = strings.NewReplacer(pairs...).Replace(example)
	if address := exampleAddress.FindString(example); address != "" {
		t.Fatalf("the test must replace the example address %s in:\n%s", address, example)
	}
	return example
}
