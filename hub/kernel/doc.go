// Package kernel holds the system calls of a hub member that differ between Linux
// and macOS.
package kernel
