package volumes

import (
	"context"

	"muster/node/volumes/mirror"
	"muster/node/volumes/wire"
)

// copies holds the receivers for all volumes of an instance.
type copies []*mirror.Receiver

func (all copies) pass(ctx context.Context) error {
	for _, r := range all {
		if err := r.RunPass(ctx); err != nil {
			return err
		}
	}
	return nil
}

func (all copies) received() (bytes int64) {
	for _, r := range all {
		bytes += r.Received.Load()
	}
	return bytes
}

// progress returns the progress of the next pass. Only the size of the first pass is known in advance.
func (all copies) progress(step string, first bool) func() wire.Progress {
	before, total := all.received(), int64(0)
	if !first {
		return func() wire.Progress { return wire.Progress{Step: step + " changes", Done: all.received() - before} }
	}
	for _, r := range all {
		before, total = before-r.Present, total+r.Total
	}
	return func() wire.Progress {
		return wire.Progress{Step: step, Done: min(all.received()-before, total), Total: total}
	}
}
