package datadir

import "testing"

func TestSyncfsIsUsedOnlyWhereItReportsErrors(t *testing.T) {
	for release, want := range map[string]SyncMethod{
		"4.18.0-553.el8_10.x86_64":  Fsync, // RHEL 8
		"5.4.0-200-generic":         Fsync,
		"5.7.19":                    Fsync,
		"5.8":                       Syncfs,
		"5.8-rc1":                   Syncfs,
		"5.14.0-503.el9.x86_64":     Syncfs,
		"5.15.167.4-microsoft-WSL2": Syncfs,
		"6.1.0-28-cloud-amd64":      Syncfs,
		"10.0.1":                    Syncfs,
		"5":                         Fsync,
		"":                          Fsync,
		"unknown.release":           Fsync,
	} {
		if got := syncMethodOf(release); got != want {
			t.Errorf("%q: %s, want %s", release, got, want)
		}
	}
}
