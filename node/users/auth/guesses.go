package auth

import (
	"sync"
	"time"
)

// guessLimit limits the wrong passwords for each principal of the credentials file. Delays cannot do that, because a
// client can guess in parallel. Tokens are too long to guess, so they are never limited.
type guessLimit struct {
	mu          sync.Mutex
	windowStart time.Time
	failures    map[guessKey]int
}

type guessKey struct{ source, principal string }

// accept records an attempt, and reports whether it succeeds. Over the limit, even the correct password fails.
func (g *guessLimit) accept(source, principal string, correct bool) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	if time.Since(g.windowStart) >= failureWindow {
		g.windowStart, g.failures = time.Now(), map[guessKey]int{}
	}
	key := guessKey{source, principal}
	if g.failures[key] == 0 && len(g.failures) >= maxSources {
		key.source = "" // all further sources share one limit
	}
	if !correct {
		g.failures[key]++
	}
	return correct && g.failures[key] < freeFailures
}
