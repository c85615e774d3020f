package interlock

import "sync"

// Interlock keeps two rollouts from restarting voters at the same time. Each rollout's stored steps show whether it is
// restarting one, so the exclusion survives a change of leader. The zero value excludes nothing.
type Interlock struct {
	mu    *sync.Mutex
	other func() bool
}

// NewPair connects two rollouts, given the functions that report whether they are restarting a voter.
func NewPair(a, b func() bool) (forA, forB Interlock) {
	mu := new(sync.Mutex)
	return Interlock{mu, b}, Interlock{mu, a}
}

// Lock must be held from a call of BlocksVoters until the decision that depends on it has been stored.
func (i Interlock) Lock() (unlock func()) {
	if i.mu == nil {
		return func() {}
	}
	i.mu.Lock()
	return i.mu.Unlock
}

// BlocksVoters reports whether the other rollout is restarting a voter.
func (i Interlock) BlocksVoters() bool { return i.other != nil && i.other() }
