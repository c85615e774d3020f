package admin

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
)

func TestCommitWaitsForTheOutcomeAfterTheClientLeaves(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, disconnect := context.WithCancel(t.Context())
		pending, result := make(chan func(error), 1), make(chan error, 1)
		go func() { result <- Commit(ctx, func(done func(error)) { pending <- done }) }()
		finish := <-pending
		disconnect()
		synctest.Wait()
		if len(result) > 0 {
			t.Fatalf("returned %v while the write was pending", <-result)
		}
		finish(nil)
		if err := <-result; err != nil {
			t.Errorf("got %v for a committed write", err)
		}
		if err := Commit(ctx, func(done func(error)) { done(nil) }); !errors.Is(err, context.Canceled) {
			t.Errorf("got %v, want no proposal for a client that has already left", err)
		}
	})
}
