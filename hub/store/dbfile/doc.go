// Package dbfile checks a bbolt file before it is opened.
package dbfile
