package nft

import (
	"errors"
	"sync"
)

// Supports tests whether the kernel accepts the given chain, and returns an error if not. For the test, it creates and
// deletes the table in one transaction, so the table must not be in use.
func (t Table) Supports(c Chain) error {
	tx := t.Replace()
	tx.AddChain(c)
	return tx.Probe()
}

// Probe tests whether the kernel accepts the transaction. It deletes the table.
func (tx *Transaction) Probe() error {
	tx.deleteTable()
	return tx.Commit()
}

// Capability returns a function that reports whether a probe succeeds. It caches the result, unless the kernel did not
// process the probe.
func Capability(probe func() error) func() bool {
	var mu sync.Mutex
	err := errIncomplete
	return func() bool {
		mu.Lock()
		defer mu.Unlock()
		if errors.Is(err, errIncomplete) {
			err = probe()
		}
		return err == nil
	}
}
