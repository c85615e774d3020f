package join

import (
	"errors"
	"sync"
	"sync/atomic"
)

// proxyAttempts collects the outcomes of the dials through an HTTP proxy. A dial's own error often lacks them, because
// its direct attempt runs until the timeout.
type proxyAttempts struct {
	used     atomic.Bool
	failures sync.Map // errors by their text
}

func (p *proxyAttempts) record(err error) {
	if err == nil {
		p.used.Store(true)
	} else {
		p.failures.Store(err.Error(), err)
	}
}

// explain adds the proxy's errors to err, if no attempt has succeeded.
func (p *proxyAttempts) explain(err error) error {
	if p.used.Load() || isPermanent(err) {
		return err
	}
	for _, failure := range p.failures.Range {
		err = errors.Join(err, failure.(error))
	}
	return err
}
