package protection

import "time"

// Candidate is a standby or retained copy from which an instance might recover.
type Candidate struct {
	Live      bool      // it has an earlier state of the instance's current data
	AsOf      time.Time // zero before the first complete pass
	Agent     string
	InCluster bool // the agent is
	Damaged   bool
}

// DamagePolicy tells whether a recovery may use a damaged copy.
type DamagePolicy bool

// The values of DamagePolicy.
const (
	AvoidDamage  DamagePolicy = false
	AcceptDamage DamagePolicy = true
)

// NewestCopy returns the position of the newest copy of the live lineage in the cluster, or -1. It ignores the copies
// on the instance's own agent, and chooses a damaged one only if there is no other.
func NewestCopy(copies []Candidate, agent string) int {
	for _, damaged := range []bool{false, true} {
		newest, asOf := -1, time.Time{}
		for at, c := range copies {
			if c.Live && c.Damaged == damaged && c.AsOf.After(asOf) && c.InCluster && c.Agent != agent {
				newest, asOf = at, c.AsOf
			}
		}
		if newest >= 0 {
			return newest
		}
	}
	return -1
}
