package cli

import (
	"errors"
	"fmt"
	"regexp"
	"strings"
	"testing"

	"tripod.dev/tripod/test/manual"
)

// S49 runs the pages for users against a fleet. This test covers the commands of all pages.
func TestEveryCommandOfTheManualIsUnderstood(t *testing.T) {
	for path, page := range manual.Pages(t, "../../../..") {
		for _, call := range manual.Calls(page, "tripodctl") {
			if err := understand(call); err != nil {
				t.Errorf("%s: tripodctl %s: %v", path, strings.Join(call.Arguments, " "), err)
			}
		}
	}
	for _, wrong := range []string{"`tripodctl hub state`", "`tripodctl apps --every`", "```\ntripodctl hold\n```"} {
		if understand(manual.Calls(wrong, "tripodctl")[0]) == nil {
			t.Errorf("%s is understood", wrong)
		}
	}
}

// alternatives are the rest of "failover|switchover", and the value of a flag.
var alternatives = regexp.MustCompile(`[\\|=].*`)

func understand(call manual.Call) error {
	if !call.Whole {
		for i, word := range call.Arguments {
			call.Arguments[i] = alternatives.ReplaceAllString(word, "")
		}
	}
	c, rest, err := NewCommand("dev").Find(call.Arguments)
	if err != nil {
		return err
	}
	c.InitDefaultHelpFlag()
	c.InitDefaultVersionFlag()
	if c.HasSubCommands() && c.Use == c.Name() && len(rest) > 0 && rest[0][0] >= 'a' && rest[0][0] <= 'z' {
		return fmt.Errorf("%s has no command %s", c.Name(), rest[0])
	}
	if call.Whole {
		return errors.Join(c.ParseFlags(rest), c.ValidateArgs(c.Flags().Args()), c.ValidateRequiredFlags())
	}
	for _, word := range rest {
		if name, long := strings.CutPrefix(word, "--"); long && c.Flag(name) == nil {
			return fmt.Errorf("%s has no flag %s", c.Name(), word)
		}
	}
	return nil
}
