package archive

import (
	"encoding/json"
	"errors"
	"io"
	"os"
	"strings"
	"syscall"
	"time"
	"unicode"
)

// The limits of a status that leaves the pod.
const (
	maxStatusBytes = 256 << 10
	maxStores      = 4
	maxIntervals   = 8
	maxNameLength  = 64
	maxTextLength  = 400
	// statusLifetime is the age at which a status file means that its archiver is silent.
	statusLifetime = 30 * time.Second
)

// ParseStatus decodes a Status that the database could have forged. It keeps only the newest backup and the latest
// intervals of each store, and shortens all text.
func ParseStatus(text []byte) (Status, error) {
	var s Status
	if len(text) > maxStatusBytes {
		return s, errors.New("the archiver's status is too large")
	}
	if err := json.Unmarshal(text, &s); err != nil {
		return Status{}, err
	}
	shorten(maxTextLength, &s.Error)
	s.Stores = last(s.Stores, maxStores)
	for i := range s.Stores {
		store := &s.Stores[i]
		shorten(maxNameLength, &store.Name)
		shorten(maxTextLength, &store.ListError, &store.ShipError, &store.BackupError)
		store.Catalog = Catalog{Backups: last(store.Catalog.Backups, 1), Intervals: last(store.Catalog.Intervals, maxIntervals)}
		for j := range store.Catalog.Backups {
			shorten(maxNameLength, &store.Catalog.Backups[j].Name)
		}
		for j := range store.Catalog.Intervals {
			shorten(maxTextLength/2, &store.Catalog.Intervals[j].Gap)
		}
	}
	return s, nil
}

func last[T any](items []T, n int) []T { return items[max(0, len(items)-n):] }

// shorten also replaces control characters, because terminals show the text.
func shorten(limit int, texts ...*string) {
	for _, text := range texts {
		*text = strings.Map(func(r rune) rune {
			if unicode.IsPrint(r) {
				return r
			}
			return ' '
		}, strings.ToValidUTF8((*text)[:min(len(*text), limit)], ""))
	}
}

// ReadSummary returns the JSON of what ParseStatus keeps of a volume's status file. It returns nil if that file is
// missing, invalid or outdated. It follows no link out of the volume, and does not block on a FIFO.
func ReadSummary(volume string, now time.Time) []byte {
	root, err := os.OpenRoot(volume)
	if err != nil {
		return nil
	}
	defer root.Close()
	file, err := root.OpenFile(StatusFile, os.O_RDONLY|syscall.O_NONBLOCK, 0)
	if err != nil {
		return nil
	}
	defer file.Close()
	if info, err := file.Stat(); err != nil || !info.Mode().IsRegular() {
		return nil
	}
	text, _ := io.ReadAll(io.LimitReader(file, maxStatusBytes+1)) // A partial file is invalid.
	status, err := ParseStatus(text)
	if err != nil || now.Sub(status.ObservedAt).Abs() > statusLifetime {
		return nil
	}
	summary, _ := json.Marshal(status) // It is nil after an error.
	return summary
}
