package mapdelay

import "time"

// SmallCluster is the number of nodes up to which all delays are zero.
const SmallCluster = 32

// Upper limits of the Delays of the same names.
const (
	MaxUpdateInterval = 2 * time.Second
	MaxStagger        = 30 * time.Second
	MaxFailoverWait   = 10 * time.Second
	MaxFailoverLag    = MaxFailoverWait + MaxStagger
	MaxFailoverGrace  = 2 * time.Minute
)

// Delays holds the delays for one size of the cluster.
type Delays struct {
	// UpdateInterval is the time between a follower's urgent updates during a sustained series of changes. It must stay
	// well below the default shutdown delay of instances.
	UpdateInterval time.Duration
	// DeferrableInterval is the longest time between updates that can wait.
	DeferrableInterval time.Duration
	// Stagger is the period over which the nodes' connections to a leader are spread.
	Stagger time.Duration
	// FailoverWait precedes Stagger after a change of leader, so that the agents can re-register first.
	FailoverWait time.Duration
	// FailoverLag is how long nodes may use the previous leader's map. The scheduler adds it to shutdown delays.
	FailoverLag time.Duration
	// FailoverGrace is how long a node that has learned of a new leader does not consider itself cut off.
	FailoverGrace time.Duration
}

// For returns the delays in a cluster with the given number of nodes.
func For(nodes int) Delays {
	if nodes <= SmallCluster {
		return Delays{}
	}
	n := time.Duration(nodes)
	return Delays{
		UpdateInterval:     min(n*8*time.Millisecond, MaxUpdateInterval),
		DeferrableInterval: min(n*80*time.Millisecond, 10*MaxUpdateInterval),
		Stagger:            min(n*10*time.Millisecond, MaxStagger),
		FailoverWait:       min(n*10*time.Millisecond, MaxFailoverWait),
		FailoverLag:        min(n*20*time.Millisecond, MaxFailoverLag),
		FailoverGrace:      min((n-SmallCluster)*50*time.Millisecond, MaxFailoverGrace),
	}
}
