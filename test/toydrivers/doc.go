// Package toydrivers proves that a driver needs its own folder and its entry in a list, and
// nothing else: its tests bring a database under a guard and a volume without one, of which agent
// and guard have never heard. They are the smallest examples for docs/checklists/new-driver.md.
package toydrivers
