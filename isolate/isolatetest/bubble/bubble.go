package bubble

import (
	"runtime"
	"sync"
	"testing"
	"testing/synctest"
)

// Test is like synctest.Test. With the race detector, the process runs on one thread until f has finished.
func Test(t *testing.T, f func(*testing.T)) {
	if raceEnabled {
		defer useOneThread()()
	}
	synctest.Test(t, f)
}

var threads struct {
	sync.Mutex
	users, before int
}

// useOneThread sets GOMAXPROCS to 1 until all callers, which may be parallel tests, have called release.
func useOneThread() (release func()) {
	threads.Lock()
	defer threads.Unlock()
	if threads.users++; threads.users == 1 {
		threads.before = runtime.GOMAXPROCS(1)
	}
	return func() {
		threads.Lock()
		defer threads.Unlock()
		if threads.users--; threads.users == 0 {
			runtime.GOMAXPROCS(threads.before)
		}
	}
}
