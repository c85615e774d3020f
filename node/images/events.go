package images

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"sync/atomic"
	"time"

	"muster/node/apitypes"
	"muster/node/feature"
)

// progressInterval is the time between two updates of a progress bar.
const progressInterval = 250 * time.Millisecond

// streamEvents runs a long operation and streams its progress and its result as ImageEvents. It also returns the
// operation's error, for the audit log.
func streamEvents(
	w http.ResponseWriter, r *http.Request, interval time.Duration,
	run func(context.Context, func(done, total int64)) (id string, err error),
) error {
	var done, total atomic.Int64
	var id string
	result := make(chan error, 1)
	go func() {
		var err error
		id, err = run(r.Context(), func(d, t int64) { done.Store(d); total.Store(t) })
		result <- err
	}()
	w.Header().Set("Content-Type", "application/x-ndjson")
	out := json.NewEncoder(feature.DeadlineWriter(w))
	tick := time.NewTicker(interval)
	defer tick.Stop()
	for {
		// Write errors are ignored, because a disconnect cancels the operation.
		_ = out.Encode(apitypes.ImageEvent{Done: done.Load(), Total: total.Load()})
		_ = http.NewResponseController(w).Flush()
		select {
		case <-tick.C:
		case err := <-result:
			last := apitypes.ImageEvent{ID: id, Done: total.Load(), Total: total.Load()}
			if err != nil {
				last = apitypes.ImageEvent{Error: err.Error()}
				last.Unavailable = feature.Status(err) == http.StatusServiceUnavailable
			}
			_ = out.Encode(last)
			return err
		}
	}
}

// resultOf returns the error that a response of streamEvents reports.
func resultOf(response []byte) error {
	for events := json.NewDecoder(bytes.NewReader(response)); ; {
		var e apitypes.ImageEvent
		switch err := events.Decode(&e); {
		case err != nil:
			return fmt.Errorf("lost the connection to the node: %w", err)
		case e.Error != "":
			return errors.New(e.Error)
		case e.ID != "":
			return nil
		}
	}
}
