package cli

import (
	"testing"

	"tripod.dev/tripod/test/released"
)

func TestReleasedCommands(t *testing.T) {
	released.Hold(t, "tripodctl.tsv", released.Commands(NewCommand("dev")))
}
