package crontab

import (
	"fmt"
	"strings"
	"testing"
)

func TestParseHourly(t *testing.T) {
	for text, want := range map[string]string{
		"0 3 * * SUN": "<nil>", " @Weekly\n": "<nil>", "@hourly": "<nil>", "0 0 29 2 *": "<nil>",
		"*/30 * * * *": "more than once an hour", "0,59 3 1 1 *": "more than once an hour", "0 0 30 2 *": "a date that does not exist",
		"TZ=Asia/Shanghai 0 3 * * *": "UTC", "@every 2h": "no fixed times", "0 3 * *": "5 fields",
	} {
		if _, err := ParseHourly(text); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%q: got %v, want %s", text, err, want)
		}
	}
}
