package hub

import (
	"fmt"
	"strings"
	"testing"
)

func TestBufferKeepsTheLatestLinesInOrder(t *testing.T) {
	var b logBuffer
	var all strings.Builder
	for i := range 5000 {
		line := fmt.Sprintf("line %994d\n", i)
		fmt.Fprint(&b, line)
		all.WriteString(line)
	}
	if got := b.String(); !strings.HasSuffix(all.String(), got) || !strings.HasPrefix(got, "line") || len(got) < maxBytes || len(got) > 2*maxBytes+2000 {
		t.Errorf("the buffer has %d bytes that begin with %.10q", len(got), got)
	}
}
