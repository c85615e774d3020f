package agent

import "fmt"

// fence refuses what a deposed leader says.
func (a *Agent) fence(term uint64) error {
	for {
		seen := a.term.Load()
		if term < seen {
			return fmt.Errorf("agent: term %d, but %d was heard of: %w", term, seen, ErrStaleTerm)
		}
		if term == seen || a.term.CompareAndSwap(seen, term) {
			return nil
		}
	}
}

// saveTerm checkpoints the highest term. Launches are written after it.
func (a *Agent) saveTerm() {
	if a.term.Load() > a.savedTerm {
		a.saveAgent()
	}
}
