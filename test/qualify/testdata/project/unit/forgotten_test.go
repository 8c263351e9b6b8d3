package unit

import "testing"

func TestForgotten(t *testing.T) { t.Skip("`make test-long` runs it") }
