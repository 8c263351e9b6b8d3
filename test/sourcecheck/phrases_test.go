package sourcecheck

import (
	"flag"
	"fmt"
	"go/ast"
	"index/suffixarray"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

var (
	update = flag.Bool("update", false, "lower the limits in "+limitsFile)
	show   = flag.Bool("show", false, "print every phrase that a test matches")
)

const (
	limitsFile   = "testdata/phrases.tsv"
	limitsHeader = "# File, the phrases that it matches, and how many of them no message in this repository contains. `make phrase-limits` lowers the numbers.\n"
)

// phrase is a part of a sentence that a test searches for.
type phrase struct {
	line int
	text string
	// unknown is set if no message in the repository has these words. They come from another program or a fixture,
	// or the message was reworded, and the test now waits in vain or asserts the absence of something that cannot appear.
	unknown bool
}

var (
	// words matches two or more plain words. Names such as north-1, spec.fencing and NotReady are not plain words.
	words = regexp.MustCompile(`(?:^|[ ("^|*!])([A-Za-z][a-z']*(?:,? [a-z][a-z']*)+)(?:$|[ ,;:)"$|\n]|\.(?:$|[ *]))`)
	// objectName matches a kind and a name, which a message may be required to have.
	objectName = regexp.MustCompile(`^(in |of )?(application|backup|cell|cluster|dataset|hook|member|namespace|plan|run|store|user|` +
		`Application|Dataset|Deployment|Placement|Secret|Service)( [a-z]+)?$`)
	// command matches a command line, which a message may be required to name.
	command = regexp.MustCompile("\\b(tripodctl|tripod-(hub|agent|guard)|kubectl|helm) [^`\"\n,;]*")
)

func wordsOf(text string) (runs []string) {
	for _, found := range words.FindAllStringSubmatch(command.ReplaceAllString(text, "#"), -1) {
		if !objectName.MatchString(found[1]) {
			runs = append(runs, found[1])
		}
	}
	return runs
}

// testPatterns returns what tests and their harnesses search for.
func (s *tree) testPatterns() (patterns []*ast.BasicLit) {
	for directory, files := range s.packages {
		if directory != "test/sourcecheck" {
			patterns = append(patterns, findPatterns(slices.DeleteFunc(slices.Clone(files), func(file *ast.File) bool {
				return !strings.HasPrefix(directory, "test/") && !strings.HasSuffix(s.position(file).Filename, "_test.go")
			}))...)
		}
	}
	return patterns
}

// messages returns an index of all text outside tests from which a message can be built.
func (s *tree) messages(patterns []*ast.BasicLit) *suffixarray.Index {
	isPattern := map[ast.Node]bool{}
	for _, pattern := range patterns {
		isPattern[pattern] = true
	}
	texts := slices.Collect(maps.Values(s.texts))
	for _, file := range slices.Concat(slices.Collect(maps.Values(s.packages))...) {
		if name := s.position(file).Filename; strings.HasSuffix(name, "_test.go") || strings.HasSuffix(name, ".pb.go") {
			continue
		}
		for node := range ast.Preorder(file) {
			if text, ok := stringValue(node); ok && !isPattern[node] {
				texts = append(texts, text)
			}
		}
	}
	return suffixarray.New([]byte(strings.Join(texts, "\n")))
}

// phrases returns the phrases of each test file.
func (s *tree) phrases() map[string][]phrase {
	patterns := s.testPatterns()
	messages, found := s.messages(patterns), map[string][]phrase{}
	for _, pattern := range patterns {
		text, _ := stringValue(pattern)
		if runs := wordsOf(text); len(runs) > 0 {
			unknown := slices.ContainsFunc(runs, func(run string) bool { return messages.Lookup([]byte(run), 1) == nil })
			position := s.position(pattern)
			found[position.Filename] = append(found[position.Filename], phrase{position.Line, text, unknown})
		}
	}
	return found
}

type count struct{ phrases, unknown int }

func (c count) plus(other count) count {
	return count{c.phrases + other.phrases, c.unknown + other.unknown}
}

func (c count) exceeds(limit count) bool {
	return c.phrases > limit.phrases || c.unknown > limit.unknown
}

func countOf(phrases []phrase) count {
	total := count{phrases: len(phrases)}
	for _, p := range phrases {
		if p.unknown {
			total.unknown++
		}
	}
	return total
}

func readLimits(t *testing.T) (limits map[string]count, total count) {
	content, err := os.ReadFile(limitsFile)
	if err != nil {
		t.Fatal(err)
	}
	limits = map[string]count{}
	for line := range strings.Lines(string(content)) {
		if strings.HasPrefix(line, "#") {
			continue
		}
		var file string
		var limit count
		if _, err := fmt.Sscan(line, &file, &limit.phrases, &limit.unknown); err != nil {
			t.Fatalf("%s: %q: %v", limitsFile, line, err)
		}
		limits[file], total = limit, total.plus(limit)
	}
	return limits, total
}

func describe(file string, phrases []phrase) string {
	var text strings.Builder
	for _, p := range phrases {
		fmt.Fprintf(&text, "%s:%d: %q", file, p.line, p.text)
		if p.unknown {
			text.WriteString(" (in no message)")
		}
		text.WriteString("\n")
	}
	return text.String()
}

// A test that matches a sentence breaks when the sentence is improved, or worse, stops testing anything.
// With -update, the limits follow tests that have moved to another file, as long as the totals do not grow.
func TestPhraseMatchesDoNotGrow(t *testing.T) {
	found := checkout(t).phrases()
	limits, totalLimit := readLimits(t)
	var total count
	var problems []string
	table := limitsHeader
	for _, file := range slices.Sorted(maps.Keys(found)) {
		got, limit := countOf(found[file]), limits[file]
		total = total.plus(got)
		table += fmt.Sprintf("%s\t%d\t%d\n", file, got.phrases, got.unknown)
		if *show {
			fmt.Print(describe(file, found[file]))
		}
		if got.phrases > limit.phrases {
			problems = append(problems, fmt.Sprintf("%s matches %d phrases, and its limit is %d. Assert a reason, a typed error, a field or a name instead. "+
				"If the tests have only moved, run `make phrase-limits`.\n%s", file, got.phrases, limit.phrases, describe(file, found[file])))
		} else if got.unknown > limit.unknown {
			problems = append(problems, fmt.Sprintf("%s matches a phrase that no message contains any more. Update the test.\n%s", file, describe(file, found[file])))
		}
	}
	t.Logf("%d files match %d phrases, of which %d are in no message", len(found), total.phrases, total.unknown)
	if *update && !total.exceeds(totalLimit) {
		if err := os.WriteFile(limitsFile, []byte(table), 0o644); err != nil {
			t.Fatal(err)
		}
		return
	}
	for _, problem := range problems {
		t.Error(problem)
	}
	if len(problems) == 0 && total != totalLimit {
		t.Errorf("test/sourcecheck/%s is stale, because tests match fewer phrases: run `make phrase-limits`", limitsFile)
	}
}

func TestPhrasesAreFound(t *testing.T) {
	const helpers = `
		func says(text string, wants ...string) { for _, want := range wants { strings.Contains(text, want) } }
		func (r *rig) fails(command, why string) { says(r.run(command), why) }`
	known, unknown := []phrase{{1, "is not ready", false}}, []phrase{{1, "is not up", true}}
	for body, want := range map[string][]phrase{
		`strings.Contains(out, "is not ready")`:                                                                known,
		`strings.Contains(out, "is not up")`:                                                                   unknown,
		`says(out, "north-1", "is not ready")`:                                                                 known,
		`r.fails("get all", name+"is not ready")`:                                                              known,
		`_ = err.Error() != "is not ready"`:                                                                    known,
		`_ = condition.Message == "is not ready"`:                                                              known,
		`for name, want := range map[a]b{"a case": "is not ready"} { says(name, want) }`:                       known,
		`for _, c := range []struct{ name, want string }{{"a case", "is not ready"}} { says(c.name, c.want) }`: known,
		`says(out, "north-1 NotReady", "in cluster south", "tripodctl run approve")`:                           nil,
		`t.Error("is not ready")`:                                                                              nil,
	} {
		source := exampleTree(t, map[string]string{
			"hub/a.go":      `package hub; var a = fmt.Errorf("%s is not ready"); var b = strings.Contains(c, "no test")`,
			"hub/a_test.go": "package hub; func Test() { " + body + " }" + helpers,
		})
		if diff := cmp.Diff(want, slices.Concat(slices.Collect(maps.Values(source.phrases()))...), cmp.AllowUnexported(phrase{})); diff != "" {
			t.Errorf("%s (-want +got):\n%s", body, diff)
		}
	}
}
