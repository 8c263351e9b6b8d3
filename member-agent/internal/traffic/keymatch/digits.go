package keymatch

import (
	"maps"
	"slices"
	"strconv"
	"strings"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/cells/slots"
)

const (
	allDigits = "0123456789"
	// maxWidth is the largest number of last digits that can determine a slot.
	maxWidth = 4
)

// suffix describes the last digits of a number. Each element lists the allowed digits of one position in ascending order.
type suffix []string

// slotAlternatives returns expressions for the unsigned numbers in the cell's slots. An excluded key is left out with
// either sign.
func slotAlternatives(keys *v1alpha1.KeyRoute) (alternatives []string) {
	owned, err := slots.Parse(keys.Slots)
	if err != nil || keys.Modulus <= 0 {
		return nil
	}
	width, count := 1, int32(10)
	for ; count%keys.Modulus != 0; width, count = width+1, count*10 {
		if width == maxWidth {
			return nil
		}
	}
	matches := make([]bool, count)
	for n := range count {
		matches[n] = owned.Has(n % keys.Modulus)
	}
	var exceptions []string
	excluded := groupByLastDigits(keys.ExcludedKeys, width)
	for _, digits := range slices.Sorted(maps.Keys(excluded)) {
		if n, err := strconv.ParseUint(digits, 10, 16); err == nil && matches[n] {
			matches[n], exceptions = false, append(exceptions, endingExcept(digits, excluded[digits])...)
		}
	}
	for _, s := range cover(matches) {
		alternatives = append(alternatives, s.pattern())
	}
	return append(alternatives, exceptions...)
}

// cover returns the suffixes of the numbers that are true in a table whose length is a power of ten. First digits that
// have the same continuations share their suffixes.
func cover(matches []bool) (suffixes []suffix) {
	if !slices.Contains(matches, true) {
		return nil
	}
	if len(matches) == 1 {
		return []suffix{{}}
	}
	tenths := slices.Collect(slices.Chunk(matches, len(matches)/10))
	for i, tenth := range tenths {
		digits := digitsWhere(func(digit rune) bool { return slices.Equal(tenths[digit-'0'], tenth) })
		if digits[0] == allDigits[i] {
			for _, rest := range cover(tenth) {
				suffixes = append(suffixes, append(suffix{digits}, rest...))
			}
		}
	}
	return suffixes
}

// endingExcept returns expressions for the numbers that end in digits, except for the excluded ones, which all do.
// RE2 has no negation, so each expression covers the numbers that first differ at one position, counted from the right.
func endingExcept(digits string, excluded []string) (alternatives []string) {
	if !slices.ContainsFunc(excluded, func(number string) bool { return len(number) > len(digits) }) {
		return []string{`\d*[1-9]0*` + digits}
	}
	groups := groupByLastDigits(excluded, len(digits)+1)
	if others := digitsWhere(func(digit rune) bool { return groups[string(digit)+digits] == nil }); others != "" {
		alternatives = append(alternatives, append(suffix{others}, strings.Split(digits, "")...).pattern())
	}
	for _, longer := range slices.Sorted(maps.Keys(groups)) {
		alternatives = append(alternatives, endingExcept(longer, groups[longer])...)
	}
	return alternatives
}

// groupByLastDigits drops the sign of each number, and treats a short number as padded with zeros.
func groupByLastDigits(numbers []string, width int) map[string][]string {
	groups := map[string][]string{}
	for _, number := range numbers {
		number = strings.TrimPrefix(number, "-")
		digits := (strings.Repeat("0", width) + number)[len(number):]
		groups[digits] = append(groups[digits], number)
	}
	return groups
}

func digitsWhere(keep func(digit rune) bool) string {
	return string(slices.DeleteFunc([]rune(allDigits), func(digit rune) bool { return !keep(digit) }))
}

// pattern makes the leading positions optional as long as they allow a zero, so that 7 matches like 007.
func (s suffix) pattern() string {
	pattern, optional := `\d*`, true
	for i, digits := range s {
		pattern += characterClass(digits)
		if optional = optional && digits[0] == '0' && i < len(s)-1; optional {
			pattern = "(" + pattern + ")?"
		}
	}
	return pattern
}

func characterClass(digits string) string {
	switch {
	case digits == allDigits:
		return `\d`
	case len(digits) == 1:
		return digits
	case len(digits) > 2 && strings.Contains(allDigits, digits):
		return "[" + digits[:1] + "-" + digits[len(digits)-1:] + "]"
	}
	return "[" + digits + "]"
}
