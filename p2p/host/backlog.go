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

// backlogGate delays new connections while the process is still busy setting up earlier connections. Limiting
// concurrent handshakes is not enough, because most of a connection's cost comes after the handshake. A busy leader
// would accumulate half-established connections until they all time out.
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
