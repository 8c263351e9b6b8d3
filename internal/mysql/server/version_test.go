package server

import "testing"

func TestVersionsAreChecked(t *testing.T) {
	for text, want := range map[string]struct{ supported, tested bool }{
		"/usr/sbin/mariadbd  Ver 10.11.19-MariaDB-0+deb12u1 for debian-linux-gnu": {true, true},
		"11.8.9-MariaDB-0+deb13u1 from Debian-log":                                {true, true},
		"11.4.7-4-MariaDB-enterprise":                                             {true, false},
		"10.6.22-MariaDB":                                                         {false, false},
		"12.0.2-MariaDB-ubu2404":                                                  {false, false},
	} {
		v, err := ParseVersion(text)
		if err != nil || (v.CheckSupported() == nil) != want.supported || (v.CheckTested() == nil) != want.tested {
			t.Errorf("%s is read as %s (%v): %v; %v", text, v, err, v.CheckSupported(), v.CheckTested())
		}
	}
	if v, err := ParseVersion("/usr/sbin/mysqld  Ver 8.4.3 for Linux on x86_64 (MySQL Community Server - GPL)"); err == nil {
		t.Errorf("MySQL is taken for MariaDB %s", v)
	}
}

func TestReadOnlyIsReadAsANumberAndAsAWord(t *testing.T) {
	for readOnly, want := range map[string]bool{"0": true, "OFF": true, "1": false, "ON": false, "NO_LOCK": false, "NO_LOCK_NO_ADMIN": false, "": false} {
		if writable(readOnly) != want {
			t.Errorf("with read_only = %q, writable is %t", readOnly, !want)
		}
	}
}
