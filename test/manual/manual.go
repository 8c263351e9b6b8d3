// Package manual reads the project's Markdown pages for the tests that keep them true.
package manual

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// Pages returns the text of every page below root, by its path.
func Pages(t *testing.T, root string) map[string]string {
	t.Helper()
	pages := map[string]string{}
	err := fs.WalkDir(os.DirFS(root), ".", func(path string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
		case entry.IsDir() && (path == "bin" || path == "dist" || path == ".git" || entry.Name() == "node_modules" || path[0] == '_'):
			return fs.SkipDir
		case strings.HasSuffix(path, ".md"):
			var text []byte
			text, err = os.ReadFile(filepath.Join(root, path))
			pages[filepath.Join(root, path)] = string(text)
		}
		return err
	})
	if err != nil || len(pages) == 0 {
		t.Fatalf("read the pages below %s: %v", root, err)
	}
	return pages
}

var (
	block    = regexp.MustCompile("(?s)```\\w*\n(.*?)```")
	span     = regexp.MustCompile("`([^`]+)`")
	word     = regexp.MustCompile(`(?:"[^"]*"|'[^']*'|\$\([^)]*\)|\S)+`)
	boundary = regexp.MustCompile(` +(\\?\|+|&&|2?>+|<+) *|; `)
)

// Prose is a page without its code blocks.
func Prose(page string) string { return block.ReplaceAllString(page, "") }

// Call is one command of a page.
type Call struct {
	Arguments []string
	// Whole is true in a code block. A sentence may leave arguments and values out.
	Whole bool
}

// Calls finds the commands of one program in a page.
func Calls(page, program string) (calls []Call) {
	read := func(line string, whole bool) {
		line, _, _ = strings.Cut(line, " #")
		for _, command := range boundary.Split(line, -1) {
			words := word.FindAllString(strings.TrimPrefix(command, "$ "), -1)
			if len(words) > 1 && strings.TrimPrefix(words[0], "bin/") == program {
				calls = append(calls, Call{words[1:], whole})
			}
		}
	}
	for _, found := range block.FindAllStringSubmatch(page, -1) {
		for line := range strings.Lines(strings.ReplaceAll(found[1], "\\\n", "")) {
			read(line, true)
		}
	}
	for _, found := range span.FindAllStringSubmatch(Prose(page), -1) {
		read(found[1], false)
	}
	return calls
}
