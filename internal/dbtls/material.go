package dbtls

// MaterialKey is the key of a guard's Secret that holds its Material in JSON. A single file changes atomically.
const MaterialKey = "database-tls.json"

// Values of Material.Phase in which a replica verifies its source. They equal those of v1alpha1.TLSPhase.
const (
	PhaseInitializing = "Initializing"
	PhaseVerifying    = "Verifying"
)

// Material is what an agent gives to a guard.
type Material struct {
	// Phase, Revision and CABundle are those of the Dataset's status.tls.
	Phase    string `json:"phase"`
	Revision string `json:"revision"`
	CABundle string `json:"caBundle"`
	// Host is the host of the member's address.
	Host string `json:"host"`
	// Chain holds the replica's certificate and that of its CA, and Key its private key. Both are in PEM.
	Chain string `json:"chain"`
	Key   string `json:"key"`
}

// Trust returns how the replica verifies its source.
func (m Material) Trust() Trust {
	if m.Phase != PhaseInitializing && m.Phase != PhaseVerifying {
		return Trust{}
	}
	return Trust{CA: m.CABundle}
}
