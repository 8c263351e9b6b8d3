package guard

import "encoding/json"

// storedMemory is a Memory without its JSON methods.
type storedMemory Memory

// MarshalJSON stores the deprecated Origins as the Lineage, if there is no other.
func (m Memory) MarshalJSON() ([]byte, error) { return json.Marshal(storedMemory(m.withoutOrigins())) }

// UnmarshalJSON also sets the deprecated Origins.
func (m *Memory) UnmarshalJSON(data []byte) error {
	err := json.Unmarshal(data, (*storedMemory)(m))
	*m = m.withOrigins()
	return err
}

// withoutOrigins moves Origins into Lineage. A Core keeps only Lineage, so that the two cannot disagree.
func (m Memory) withoutOrigins() Memory {
	if len(m.Lineage) == 0 && len(m.Origins) > 0 {
		m.Lineage, _ = json.Marshal(m.Origins) // A map of strings always has an encoding.
	}
	m.Origins = nil
	return m
}

func (m Memory) withOrigins() Memory {
	if m.Origins = nil; len(m.Lineage) > 0 && json.Unmarshal(m.Lineage, &m.Origins) != nil {
		m.Origins = nil // Another driver's lineage has another form.
	}
	return m
}
