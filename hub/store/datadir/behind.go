package datadir

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
)

// BehindFile remembers over restarts that the hub has gone on without this
// member, so that two that were left behind do not form a hub of their own.
const BehindFile = "left-behind"

// RecallBehind reads the file; no file is no.
func RecallBehind(dir string) (uint64, error) {
	text, err := os.ReadFile(filepath.Join(dir, BehindFile))
	if errors.Is(err, os.ErrNotExist) {
		return 0, nil
	}
	if err != nil {
		return 0, fmt.Errorf("cannot check whether the hub was recovered without this member: %w", err)
	}
	newer, err := strconv.ParseUint(strings.TrimSpace(string(text)), 10, 64)
	if err != nil {
		// Cut short by a crash; that it is there says enough.
		return ^uint64(0), nil
	}
	return newer, nil
}
