// Package gtidset is the arithmetic of MySQL's GTID sets.
package gtidset

import (
	"cmp"
	"fmt"
	"hash/crc32"
	"maps"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode"
)

// Set maps a source to the numbers of its transactions. A source is a server's UUID, or UUID:TAG since MySQL 8.4.
// The intervals of a source are sorted, and neither overlap nor touch. Only Add modifies a set.
type Set map[string][]interval

type interval struct{ first, last int64 }

const uuidPattern = `[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}`

var (
	// owner matches the thread ID that follows each transaction in @@gtid_owned.
	owner   = regexp.MustCompile(`#\d+`)
	anyUUID = regexp.MustCompile(uuidPattern)
	element = regexp.MustCompile(`^` + uuidPattern + `((:[a-z_][a-z0-9_]*)?:\d+(-\d+)?)+$`)
)

// Source returns the key of a Set. The tag may be empty.
func Source(uuid, tag string) string { return strings.TrimSuffix(uuid+":"+tag, ":") }

// ParseOwned reads @@gtid_owned, in which no separator stands between a thread ID and the next UUID.
func ParseOwned(text string) (Set, error) {
	return Parse(owner.ReplaceAllString(anyUUID.ReplaceAllString(text, ",$0"), ""))
}

// Parse reads MySQL's text form.
func Parse(text string) (Set, error) {
	s := Set{}
	for word := range strings.FieldsSeq(strings.ReplaceAll(text, ",", " ")) {
		if !element.MatchString(word) {
			return nil, fmt.Errorf("%.100q is not of the form UUID[:TAG]:FIRST-LAST", word)
		}
		parts, tag := strings.Split(word, ":"), ""
		for _, part := range parts[1:] {
			if !unicode.IsDigit(rune(part[0])) {
				tag = part
				continue
			}
			from, to, _ := strings.Cut(part, "-")
			first, firstErr := strconv.ParseInt(from, 10, 64)
			last, lastErr := strconv.ParseInt(cmp.Or(to, from), 10, 64)
			if firstErr != nil || lastErr != nil || first < 1 || last < first {
				return nil, fmt.Errorf("%.100q is not a valid GTID interval", part)
			}
			s.Add(Source(parts[0], tag), first, last)
		}
	}
	return s, nil
}

// String returns MySQL's text form.
func (s Set) String() string {
	var text []byte
	for _, source := range slices.Sorted(maps.Keys(s)) {
		text = fmt.Append(text, ",", source)
		for _, i := range s[source] {
			if text = fmt.Appendf(text, ":%d", i.first); i.last > i.first {
				text = fmt.Appendf(text, "-%d", i.last)
			}
		}
	}
	return strings.TrimPrefix(string(text), ",")
}

// Add inserts the transactions from first to last, inclusive.
func (s Set) Add(source string, first, last int64) {
	intervals := s[source]
	from, _ := slices.BinarySearchFunc(intervals, first-1, func(i interval, before int64) int { return cmp.Compare(i.last, before) })
	to := from
	for ; to < len(intervals) && intervals[to].first-1 <= last; to++ {
		first, last = min(first, intervals[to].first), max(last, intervals[to].last)
	}
	s[source] = slices.Replace(intervals, from, to, interval{first, last})
}

// Has reports whether one transaction is in the set.
func (s Set) Has(source string, number int64) bool {
	return slices.ContainsFunc(s[source], func(i interval) bool { return i.first <= number && number <= i.last })
}

// Last returns the highest number of a source, or 0.
func (s Set) Last(source string) int64 {
	if intervals := s[source]; len(intervals) > 0 {
		return intervals[len(intervals)-1].last
	}
	return 0
}

// Union returns the transactions that are in either set.
func (s Set) Union(other Set) Set {
	union := Set{}
	for _, set := range []Set{s, other} {
		for source, intervals := range set {
			for _, i := range intervals {
				union.Add(source, i.first, i.last)
			}
		}
	}
	return union
}

// Subtract returns the transactions of s that other lacks.
func (s Set) Subtract(other Set) Set {
	rest := Set{}
	for source, intervals := range s {
		for _, i := range intervals {
			handled := i.first - 1
			for _, hole := range other[source] {
				if end := min(i.last, hole.first-1); end > handled {
					rest.Add(source, handled+1, end)
				}
				handled = max(handled, hole.last)
			}
			if handled < i.last {
				rest.Add(source, handled+1, i.last)
			}
		}
	}
	return rest
}

// OfServer returns the transactions with a server's UUID, whatever their tags.
func (s Set) OfServer(uuid string) Set {
	own := s.Union(nil)
	maps.DeleteFunc(own, func(source string, _ []interval) bool { return serverOf(source) != uuid })
	return own
}

// Servers counts the distinct UUIDs.
func (s Set) Servers() int64 {
	servers := map[string]bool{}
	for source := range s {
		servers[serverOf(source)] = true
	}
	return int64(len(servers))
}

func serverOf(source string) string {
	uuid, _, _ := strings.Cut(source, ":")
	return uuid
}

// Contains reports whether s has every transaction of other.
func (s Set) Contains(other Set) bool { return len(other.Subtract(s)) == 0 }

// Count returns the number of transactions, or the largest int64 if there are more.
func (s Set) Count() (n int64) {
	for _, intervals := range s {
		for _, i := range intervals {
			n += min(i.last-i.first+1, math.MaxInt64-n)
		}
	}
	return n
}

// Position abbreviates the set as COUNT/DIGEST, because its text grows with every start of a primary.
func (s Set) Position() string {
	return fmt.Sprintf("%d/%08x", s.Count(), crc32.ChecksumIEEE([]byte(s.String())))
}

// CountOf returns the count in the result of Position, and 0 for other text.
func CountOf(position string) int64 {
	count, _, _ := strings.Cut(position, "/")
	n, _ := strconv.ParseInt(count, 10, 64)
	return n
}
