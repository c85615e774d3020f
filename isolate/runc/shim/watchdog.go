//go:build cgo

package shim

import (
	"encoding/json"
	"io"
	"time"

	"muster/isolate/runc/state"
)

// watchBatchWeights implements state.WatchdogVerb. Batch containers would otherwise starve next to a busy service while
// the daemon is down or hangs.
func watchBatchWeights(daemon io.Reader, timeout time.Duration) error {
	received := make(chan state.BatchWeights)
	go func() {
		defer close(received)
		for decoder := json.NewDecoder(daemon); ; {
			var weights state.BatchWeights
			if decoder.Decode(&weights) != nil { // the daemon has exited, maybe in the middle of a message
				return
			}
			received <- weights
		}
	}()

	last, ok := <-received
	if !ok {
		return nil
	}
	for {
		select {
		case weights, ok := <-received:
			if !ok {
				return last.Apply()
			}
			last = weights
		case <-time.After(timeout):
			return last.Apply()
		}
	}
}
