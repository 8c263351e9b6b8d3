package main

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// matchesIn returns the first group of each match in the checkout's files.
func matchesIn(t *testing.T, pattern string, globs ...string) (groups []string) {
	t.Helper()
	for _, glob := range globs {
		paths, _ := filepath.Glob(filepath.Join("../..", glob))
		for _, path := range paths {
			text, err := os.ReadFile(path)
			if err != nil {
				t.Fatal(err)
			}
			for _, match := range regexp.MustCompile(pattern).FindAllSubmatch(text, -1) {
				groups = append(groups, string(match[1]))
			}
		}
	}
	return groups
}

// Benchmarks run rarely, so a renamed target or test would otherwise go unnoticed.
func TestEveryBenchmarkNamesTargetsAndTestsThatExist(t *testing.T) {
	targets := matchesIn(t, `(?m)^([\w/-]+):`, "Makefile", "make/*.mk")
	for _, b := range benchmarks {
		needed, argv := strings.Fields(b.build), b.command.argv
		switch argv[0] {
		case "make":
			needed = append(needed, argv[2])
		case measureProgram:
			if !slices.Contains(matchesIn(t, `Use: "(\w+)"`, "test/bench/measure/*.go"), argv[1]) {
				t.Errorf("%s: %s has no command %s", b.name, measureProgram, argv[1])
			}
		default:
			pattern := regexp.MustCompile(strings.TrimPrefix(b.command.runFlag(), "-run="))
			if !slices.ContainsFunc(matchesIn(t, `(?m)^func (Test\w+)\(`, argv[3]+"/*_test.go"), pattern.MatchString) {
				t.Errorf("%s: no test in %s matches %s", b.name, argv[3], pattern)
			}
		}
		for _, target := range needed {
			if !slices.Contains(targets, target) {
				t.Errorf("%s: there is no make target %s", b.name, target)
			}
		}
	}
}

func TestEveryNameOfABenchmarkIsInTheTable(t *testing.T) {
	names := matchesIn(t, `(?m)^bench-([\w-]+):`, "make/bench.mk")
	for _, b := range benchmarks {
		names = append(names, b.followedBy...)
	}
	for _, name := range names {
		if _, err := find(name); err != nil {
			t.Error(err)
		}
	}
}
