package host

import (
	"context"
	"runtime"
	"runtime/metrics"
	"sync"
)

const (
	maxRunnable = 16 // a connection is admitted once at most this many goroutines are waiting for a CPU
	maxYields   = 64 // a connection is admitted after this many yields even if the process is still busy
)

// backlogGate admits new connections only as fast as this process finishes setting up the earlier ones. Most of a
// connection's cost comes after its security handshake, so limiting the handshakes is not enough: a busy leader would
// soon have so many half-established connections that all of them time out.
type backlogGate struct{ mu sync.Mutex }

// await yields to other goroutines until few of them are waiting for a CPU. Concurrent calls are serialized.
func (g *backlogGate) await(ctx context.Context) {
	g.mu.Lock()
	defer g.mu.Unlock()
	runnable := []metrics.Sample{{Name: "/sched/goroutines/runnable:goroutines"}}
	for range maxYields {
		if metrics.Read(runnable); runnable[0].Value.Uint64() <= maxRunnable || ctx.Err() != nil {
			return
		}
		runtime.Gosched()
	}
}
