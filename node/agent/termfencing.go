package agent

import "fmt"

// checkTerm returns ErrStaleTerm if term is lower than the highest term seen. Otherwise it records term as the highest.
func (a *Agent) checkTerm(term uint64) error {
	for {
		seen := a.term.Load()
		if term < seen {
			return fmt.Errorf("agent: term %d is older than the known term %d: %w", term, seen, ErrStaleTerm)
		}
		if term == seen || a.term.CompareAndSwap(seen, term) {
			return nil
		}
	}
}

// saveTerm checkpoints the highest leader term seen. The term is thus written to the journal before any task that is
// launched in that term.
func (a *Agent) saveTerm() {
	if a.term.Load() > a.savedTerm {
		a.saveAgent()
	}
}
