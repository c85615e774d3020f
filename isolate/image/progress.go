package image

import (
	"fmt"
	"time"
)

// reportProgress periodically reports the progress of a long pull until stop is called.
func (p *pull) reportProgress(layers int) (stop func()) {
	const first, then = 2 * time.Second, 10 * time.Second
	began, ended := time.Now(), make(chan struct{})
	reported := make(chan struct{})
	go func() {
		defer close(reported)
		for wait := first; ; wait = then {
			select {
			case <-ended:
				return
			case <-time.After(wait):
				took := time.Since(began).Round(time.Second)
				if !p.source.remote {
					p.progress(fmt.Sprintf("unpacking image %q for %v so far (layers: %d)", p.name, took, layers))
					continue
				}
				p.progress(fmt.Sprintf("pulling image %q: %d of %d MB after %v (layers: %d)",
					p.name, p.done.Load()>>20, p.total>>20, took, layers))
			}
		}
	}()
	return func() { close(ended); <-reported }
}
