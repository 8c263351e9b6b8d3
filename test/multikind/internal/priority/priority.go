// Package priority raises the CPU priority of a load generator.
package priority

import (
	"os"
	"strings"
)

// Raise keeps a busy lab, which weighs as much as 64 processes, from starving the load generator. Where the
// scheduler groups processes by session, only the nice value of that group counts. Other kernels lack the file.
func Raise() (restore func()) {
	const path = "/proc/self/autogroup"
	state, _ := os.ReadFile(path)
	_, previous, grouped := strings.Cut(string(state), " nice ")
	if !grouped || os.WriteFile(path, []byte("-20"), 0) != nil {
		return func() {}
	}
	return func() { _ = os.WriteFile(path, []byte(previous), 0) }
}
