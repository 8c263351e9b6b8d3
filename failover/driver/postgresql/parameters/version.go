package parameters

import "fmt"

// firstMinor are the releases from which a primary holds commits back from its first moment on,
// before its checkpointer has read synchronous_standby_names.
var firstMinor = map[int]int{15: 13, 16: 9, 17: 5}

// CheckVersion says why a version of PostgreSQL is too old for a guard.
func CheckVersion(major, minor int) error {
	switch {
	case major < 15:
		return fmt.Errorf("PostgreSQL %d is too old: Tripod requires 15.13, 16.9, 17.5 or newer", major)
	case minor < firstMinor[major]:
		return fmt.Errorf("PostgreSQL %d.%d is not supported, because it has a bug that can acknowledge a commit before the synchronous standby has it. "+
			"Use an image of %[1]d.%[3]d or newer",
			major, minor, firstMinor[major])
	}
	return nil
}
