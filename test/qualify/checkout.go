package main

import (
	"fmt"
	"math"
	"os/exec"
	"strconv"
	"strings"
)

const modifiedSuffix = "+modified"

// sourcePaths excludes recorded results, so that committing them does not make them stale.
var sourcePaths = []string{"--", ".", ":!docs/data", ":!docs/performance.md"}

// checkout is the Git working tree under test.
type checkout struct{ directory string }

func (c checkout) git(arguments ...string) (string, error) {
	command := exec.Command("git", append([]string{"--no-optional-locks"}, arguments...)...)
	command.Dir = c.directory
	output, err := command.CombinedOutput()
	if err != nil {
		return "", fmt.Errorf("git %s: %w: %s", arguments[0], err, output)
	}
	return strings.TrimSpace(string(output)), nil
}

// commit returns the last commit that changed anything but results. It has a suffix if the working tree differs from that commit.
func (c checkout) commit() (string, error) {
	hash, err := c.git(append([]string{"log", "-1", "--format=%H"}, sourcePaths...)...)
	if err != nil {
		return "", err
	}
	changes, err := c.git(append([]string{"status", "--porcelain"}, sourcePaths...)...)
	if hash = hash[:min(len(hash), 10)]; changes != "" {
		hash += modifiedSuffix
	}
	return hash, err
}

func isModified(commit string) bool { return strings.HasSuffix(commit, modifiedSuffix) }

func (c checkout) requireUnchanged(commit string) error {
	current, err := c.commit()
	if err == nil && current != commit {
		err = fmt.Errorf("the checkout has changed from %s to %s; run the qualification in a clone that nobody edits", commit, current)
	}
	return err
}

// ages returns a function that counts the commits since a result. A commit that is unknown or modified is infinitely old.
func (c checkout) ages() func(commit string) int {
	known := map[string]int{}
	return func(commit string) int {
		if _, found := known[commit]; !found {
			known[commit] = math.MaxInt
			count, _ := c.git(append([]string{"rev-list", "--count", "--end-of-options", commit + "..HEAD"}, sourcePaths...)...)
			if n, err := strconv.Atoi(count); err == nil {
				known[commit] = n
			}
		}
		return known[commit]
	}
}
