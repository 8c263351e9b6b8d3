package parameters

import "fmt"

// firstMinor are the releases from which a primary holds commits back from its first moment on,
// before its checkpointer has read synchronous_standby_names.
var firstMinor = map[int]int{15: 13, 16: 9, 17: 5}

// CheckVersion says why a version of PostgreSQL is too old for a guard.
func CheckVersion(major, minor int) error {
	switch {
	case major < 15:
		return fmt.Errorf("PostgreSQL %d is too old: the guard requires 15.13, 16.9, 17.5 or newer", major)
	case minor < firstMinor[major]:
		return fmt.Errorf("PostgreSQL %d.%d can acknowledge a commit before a standby has it, shortly after startup: use an image of %[1]d.%[3]d or newer",
			major, minor, firstMinor[major])
	}
	return nil
}
