package main

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
)

const (
	asRootScript   = "test/host/as-root.sh"
	measureProgram = "bin/measure"
)

var errUnsupported = errors.New("unsupported option")

// command is a command line, with the translation of the options --only and --rounds into its own flags.
type command struct {
	argv []string
	// only and rounds are formats for one more argument. They are empty if the command lacks the option.
	only, rounds string
}

// measure runs a subcommand of test/bench/measure.
func measure(name string) command {
	return command{argv: []string{measureProgram, name}, only: "--only=%s", rounds: "--rounds=%s"}
}

// goTest runs the tests of a package that match a pattern. A later flag overrides an earlier one.
func goTest(directory, pattern string, flags ...string) command {
	return command{argv: append([]string{"go", "test", "-vet=off", "./" + directory, "-count=1", "-timeout=0", "-v", "-run=" + pattern}, flags...)}
}

// scenarios runs the lab scenarios whose numbers match a pattern. Each of them is one round.
func scenarios(numbers string, flags ...string) command {
	return goTest("test/multikind/scenario", "^TestS"+numbers+"[A-Z]", flags...)
}

// makeTarget runs a test that also prints rows. The target builds what it needs, and removes its own lab.
func makeTarget(name string) command {
	return command{argv: []string{"make", "--no-print-directory", name}}
}

// runFlag returns the flag that selects the tests of a goTest.
func (c command) runFlag() string {
	return c.argv[slices.IndexFunc(c.argv, func(s string) bool { return strings.HasPrefix(s, "-run=") })]
}

// withSubtests lets --only select among the subtests of a Go test.
func (c command) withSubtests() command {
	c.only = c.runFlag() + "/(%s)"
	return c
}

// withRounds lets --rounds set a flag of a Go test.
func (c command) withRounds(flag string) command {
	c.rounds = flag + "=%s"
	return c
}

// commandLine returns the benchmark's command with the user's options, or an error if it lacks one of them.
func (b benchmark) commandLine(o options) ([]string, error) {
	argv := slices.Clone(b.command.argv)
	if argv[0] == "go" && b.where == asUser {
		argv[0] = cmp.Or(os.Getenv("GO"), "go")
	}
	for _, option := range []struct{ name, value, format string }{{"--only", o.only, b.command.only}, {"--rounds", o.rounds, b.command.rounds}} {
		if option.value == "" {
			continue
		}
		if option.format == "" {
			return nil, fmt.Errorf("%w: the benchmark %s has no %s", errUnsupported, b.name, option.name)
		}
		argv = append(argv, fmt.Sprintf(option.format, option.value))
	}
	if o.commit != "" && !b.lab {
		return nil, fmt.Errorf("%w: --commit replaces the programs in the runner's lab, which the benchmark %s does not use", errUnsupported, b.name)
	}
	prefix := map[location][]string{
		asRoot:             {asRootScript},
		asRootWithPriority: {asRootScript, "nice", "-n", "-15"},
		inToolbox:          {asRootScript, "bin/toolbox", "run", b.toolboxSets()},
	}
	return slices.Concat(prefix[b.where], argv, o.passedOn), nil
}

// buildTargets returns the arguments of the make call that builds what the benchmark needs, or nil.
func (b benchmark) buildTargets() []string {
	targets := strings.Fields(b.build)
	if b.command.argv[0] == measureProgram {
		targets = append(targets, measureProgram)
	}
	if len(targets) == 0 {
		return nil
	}
	return append(targets, "SETS="+b.toolboxSets())
}

func (b benchmark) toolboxSets() string { return cmp.Or(b.sets, "lab") }
