package controller

import (
	"errors"
	"sync"
	"time"

	"muster/node/frameworks/kubernetes/kubeapi"
)

// rejectionWindow is longer than the interval at which a rejected request is repeated, including a webhook's default
// timeout.
const rejectionWindow = 15 * time.Second

// rejections tracks the API server's error responses, to distinguish a persistent failure from a transient one.
type rejections struct {
	mu          sync.Mutex
	first, last time.Time // of the current series
	err         error
}

// record ignores connection errors, which the watches report.
func (r *rejections) record(err error) {
	if _, rejected := errors.AsType[*kubeapi.Status](err); !rejected {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if time.Since(r.last) > rejectionWindow {
		r.first = time.Now()
	}
	r.last, r.err = time.Now(), err
}

// persistent returns the last error if requests have been rejected for a while, and still are.
func (r *rejections) persistent() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.last.Sub(r.first) < rejectionWindow || time.Since(r.last) > rejectionWindow {
		return nil
	}
	return r.err
}
