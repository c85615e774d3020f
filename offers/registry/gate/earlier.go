package gate

// The declarations in this file have no effect any more, and go with their last users.

// The formats of earlier releases.
const (
	V0 Format = iota
	V1
	V2
	V3
	V4
	V5
	V6
	V7

	OnDemand = V5
)

// Requirement is the format that a value needs.
type Requirement struct {
	Format Format
	Field  string
}

// Max returns the greater of two requirements.
func (n Requirement) Max(other Requirement) Requirement {
	if other.Format > n.Format {
		return other
	}
	return n
}

// QuorumRequirement returns the zero value.
func QuorumRequirement(any) Requirement { return Requirement{} }

// AgentRequirement returns the zero value.
func AgentRequirement(any) Requirement { return Requirement{} }
