package bubble

import (
	"runtime"
	"testing"
)

func TestThreadsAreRestoredAfterTheLastOfOverlappingTests(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(3))
	for i, release := range []func(){useOneThread(), useOneThread()} {
		if got := runtime.GOMAXPROCS(0); got != 1 {
			t.Errorf("GOMAXPROCS = %d after %d of 2 tests, want 1", got, i)
		}
		release()
	}
	if got := runtime.GOMAXPROCS(0); got != 3 {
		t.Errorf("GOMAXPROCS = %d after both tests, want 3", got)
	}
}
