package cli

import (
	"cmp"
	"sync"
)

// Concurrently makes independent requests at the same time. It waits for all, and returns the error of the first in the
// list that has failed, so that the message does not depend on timing.
func Concurrently(requests ...func() error) error {
	errs := make([]error, len(requests))
	var all sync.WaitGroup
	for i, request := range requests {
		all.Go(func() { errs[i] = request() })
	}
	all.Wait()
	return cmp.Or(errs...)
}
