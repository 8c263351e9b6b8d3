package manual

import (
	"go/scanner"
	"go/token"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// standardTerms maps words that users would not search for to the usual terms.
var standardTerms = map[string]string{
	`hears?|heard`:                 "connected, or heartbeat",
	`rights`:                       "permissions",
	`judge[sd]?`:                   "authorize, or validate",
	`lends?|lent`:                  "opt a namespace in",
	`by itself|by themselves`:      "automatically",
	`anew|afresh`:                  "re-create, or re-clone",
	`swears?|sworn|oath`:           "attest",
	`mend(s|ed)?`:                  "fix",
	`folders?`:                     "directory",
	`bury|buried`:                  "prune",
	`patience`:                     "timeout",
	`log senders?`:                 "walsender",
	`(its|last|person's|a) words?`: "approval, request, or status",
}

var dialect = func() map[*regexp.Regexp]string {
	compiled := map[*regexp.Regexp]string{}
	for words, term := range standardTerms {
		// Flags, paths and field names are released, so a word counts only between spaces and punctuation.
		compiled[regexp.MustCompile(`(?i)(^|[ ("])(`+words+`)($|[ ,;:)"]|\.( |$))`)] = term
	}
	return compiled
}()

// dialectIn returns the first nonstandard word of a text and the term to use, or two empty strings.
func dialectIn(text string) (word, term string) {
	for pattern, term := range dialect {
		if found := pattern.FindStringSubmatch(text); found != nil {
			return found[2], term
		}
	}
	return "", ""
}

// exempt matches a released constant, and errors that name the Go field Folder.
var exempt = regexp.MustCompile(`^"(bury with data"|(terminal|view): .* Folder )`)

// userPage matches the pages for users. Field descriptions, help texts and alerts are in the generated reference.
var userPage = regexp.MustCompile(`^(README|CONTRIBUTING|docs/[^/]+|docs/reference/[^/]+)\.md$`)

// consoleLabel matches the English half of a label of the console.
var consoleLabel = regexp.MustCompile("\\bt\\(\\s*(\"[^\"]*\"|`[^`]*`)")

// userTexts returns the texts of a file that a user may see.
func userTexts(path string, content []byte) (texts []string) {
	switch {
	case userPage.MatchString(path):
		return strings.Split(span.ReplaceAllString(Prose(string(content)), "code"), "\n")
	case strings.HasPrefix(path, "hub/console/web/src/"):
		for _, label := range consoleLabel.FindAllSubmatch(content, -1) {
			texts = append(texts, string(label[1]))
		}
	case strings.HasSuffix(path, ".go") && !strings.HasSuffix(path, "_test.go") && !strings.HasSuffix(path, ".pb.go"):
		var s scanner.Scanner
		s.Init(token.NewFileSet().AddFile(path, -1, len(content)), content, nil, 0)
		for _, kind, text := s.Scan(); kind != token.EOF; _, kind, text = s.Scan() {
			if kind == token.STRING && strings.Contains(text, " ") {
				texts = append(texts, text)
			}
		}
	}
	return texts
}

func TestWordingOfUserFacingText(t *testing.T) {
	skipped := regexp.MustCompile(`^(\.git|_.*|bin|test|failover/sim|.*/(node_modules|dist|testdata))$`)
	err := fs.WalkDir(os.DirFS(root), ".", func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			if err == nil && skipped.MatchString(path) {
				return fs.SkipDir
			}
			return err
		}
		content, err := os.ReadFile(filepath.Join(root, path))
		for _, text := range userTexts(path, content) {
			if word, term := dialectIn(text); word != "" && !exempt.MatchString(text) {
				t.Errorf("%s: write %q instead of %q in: %s", path, term, word, text)
			}
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
}

func TestWordingCheckFindsDialectInEachKindOfFile(t *testing.T) {
	for path, content := range map[string]string{
		"hub/a.go":                  `package a; const a, b = "--rights x", "the cluster is not heard"`,
		"docs/a.md":                 "See `the rights`. The cluster is not heard.",
		"hub/console/web/src/a.tsx": `t("Partly heard", "")`,
	} {
		var found string
		for _, text := range userTexts(path, []byte(content)) {
			word, _ := dialectIn(text)
			found += word
		}
		if found != "heard" {
			t.Errorf("%s: found %q, want heard", path, found)
		}
	}
}
