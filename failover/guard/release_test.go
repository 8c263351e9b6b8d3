package guard

import "testing"

func TestOnlyTheOpenPrimaryIsReleased(t *testing.T) {
	for name, change := range map[string]func(*Memory){
		"primary":           func(*Memory) {},
		"empty":             func(m *Memory) { m.Formed = false },
		"standby":           func(m *Memory) { m.Standby = true },
		"fenced":            func(m *Memory) { m.Fenced = true },
		"torn":              func(m *Memory) { m.Torn = true },
		"closed":            func(m *Memory) { m.Closed = 7 },
		"former primary":    func(m *Memory) { m.Held = 2 },
		"knows a successor": func(m *Memory) { m.Epoch = 4 },
	} {
		m := Memory{Formed: true, Epoch: 3, Held: 3}
		change(&m)
		if err := m.MayRelease(3); (err == nil) != (name == "primary") {
			t.Errorf("%s: %v", name, err)
		}
	}
}
