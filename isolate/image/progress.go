package image

import (
	"fmt"
	"time"
)

// reportProgress periodically reports the progress of a long pull until stop is called.
func (p *pull) reportProgress() (stop func()) {
	const first, then, transferInterval = 2 * time.Second, 10 * time.Second, 200 * time.Millisecond
	began, ended := time.Now(), make(chan struct{})
	reported := make(chan struct{})
	go func() {
		defer close(reported)
		message := time.After(first)
		for {
			var transfer <-chan time.Time
			if p.onTransfer != nil {
				p.onTransfer(p.downloaded(), p.total)
				transfer = time.After(transferInterval)
			}
			select {
			case <-ended:
				return
			case <-transfer:
			case <-message:
				p.progress(p.describe(time.Since(began).Round(time.Second)))
				message = time.After(then)
			}
		}
	}()
	return func() { close(ended); <-reported }
}

func (p *pull) describe(took time.Duration) string {
	if !p.source.remote {
		return fmt.Sprintf("unpacking image %q for %v so far (layers: %d)", p.name, took, len(p.missing))
	}
	return fmt.Sprintf("pulling image %q: %d of %d MB after %v (layers: %d)",
		p.name, p.downloaded()>>20, p.total>>20, took, len(p.missing))
}

// downloaded returns how many bytes of the missing layers have arrived.
func (p *pull) downloaded() (sum int64) {
	if !p.source.remote {
		return 0
	}
	for _, n := range p.missing {
		sum += p.store.blobs.StoredBytes(p.layerBlob(n))
	}
	return sum
}
