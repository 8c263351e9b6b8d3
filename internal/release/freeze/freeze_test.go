package freeze

import (
	"testing"
	"time"

	"sigs.k8s.io/yaml"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

func TestAWindowIncludesItsStartAndExcludesItsEnd(t *testing.T) {
	now := time.Date(2026, time.March, 2, 1, 0, 0, 0, time.UTC) // It is Monday, 09:00 in Shanghai.
	for _, row := range []struct {
		spec            string
		active, invalid bool
		remaining       time.Duration
	}{
		{spec: "namespaces: [pay]", active: true},
		{spec: "namespaces: [shop]"},
		{spec: "start: '2026-03-02T01:00:01Z'"},
		{spec: "end: '2026-03-02T01:00:00Z'"},
		{spec: "recurring: {schedule: '0 9 * * mon', durationMinutes: 60}"},
		{spec: "recurring: {schedule: '0 8 * * mon', durationMinutes: 60, timeZone: Asia/Shanghai}"},
		{spec: "recurring: {schedule: '0 9 * * mon', durationMinutes: 60, timeZone: Asia/Shanghai}", active: true, remaining: time.Hour},
		{spec: "{end: '2026-03-02T01:01:00Z', recurring: {schedule: '@daily', durationMinutes: 120}}", active: true, remaining: time.Minute},
		{spec: "recurring: {schedule: '@daily', timeZone: Local}", active: true, invalid: true},
	} {
		var spec v1alpha1.FreezeWindowSpec
		if err := yaml.UnmarshalStrict([]byte(row.spec), &spec); err != nil {
			t.Fatal(err)
		}
		active, until := Active(spec, "pay", now)
		if err := Validate(spec); active != row.active || max(until.Sub(now), 0) != row.remaining || (err != nil) != row.invalid {
			t.Errorf("%s: active is %t until %v, and validation returned %v", row.spec, active, until, err)
		}
	}
}
