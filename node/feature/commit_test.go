package feature_test

import (
	"context"
	"errors"
	"testing"

	"muster/node/feature/featuretest"
	"muster/offers/registry"
)

func TestCommitProposesNothingAfterClientLeft(t *testing.T) {
	ctx, disconnect := context.WithCancel(t.Context())
	disconnect()
	term := featuretest.Leading(t, featuretest.NewLog()).Current()
	if err := term.Commit(ctx, registry.UpdateEntriesOp()); !errors.Is(err, context.Canceled) {
		t.Errorf("got %v, want no proposal", err)
	}
}
