// Package dirmode adjusts the permissions of volumes, which a storage class may create for root only.
package dirmode

import "os"

// AllowTraversal lets the database's user pass through a directory, without permission to list it.
func AllowTraversal(directory string) error {
	if info, err := os.Stat(directory); err == nil && info.Mode()&0o011 != 0o011 {
		return os.Chmod(directory, info.Mode()|0o011)
	}
	return nil
}
