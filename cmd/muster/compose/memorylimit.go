package compose

import (
	"context"
	"fmt"
	"runtime/metrics"
	"time"

	"github.com/compose-spec/compose-go/v2/types"
)

// maxLoadMemory is how much the heap may grow while a project is loaded, in bytes.
const maxLoadMemory = 256 << 20

var errProjectTooLarge = fmt.Errorf("loading the project takes more than %d MB of memory: check its env_file, include "+
	"and extends entries, its port ranges, and variables that repeat other variables", maxLoadMemory>>20)

// limitMemory runs a step of compose-go, which reads files and expands variables without any limit and cannot be
// canceled. After errProjectTooLarge or an interrupt the step is still running, so the command must exit.
func limitMemory(ctx context.Context, load func() (*types.Project, error)) (*types.Project, error) {
	var project *types.Project
	limit, done := heapSize()+maxLoadMemory, make(chan error, 1)
	go func() {
		var err error
		project, err = load()
		done <- err
	}()
	for tick := time.Tick(2 * time.Millisecond); heapSize() < limit; {
		select {
		case err := <-done:
			return project, err
		case <-ctx.Done():
			return nil, fmt.Errorf("interrupted while loading the project: %w", ctx.Err())
		case <-tick:
		}
	}
	return nil, errProjectTooLarge
}

func heapSize() uint64 {
	sample := []metrics.Sample{{Name: "/memory/classes/heap/objects:bytes"}}
	metrics.Read(sample)
	return sample[0].Value.Uint64()
}
