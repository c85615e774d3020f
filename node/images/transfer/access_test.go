package transfer

import (
	"context"
	"errors"
	"strings"
	"testing"

	"muster/isolate/image"
)

func TestConfinedNodeNeedsPermissionForBlobs(t *testing.T) {
	simulate(t, []int{2, 1}, func(w *world) {
		holder, placed, other := w.nodes["a00"], w.nodes["a01"], w.nodes["b00"]
		placed.untrusted, other.untrusted, holder.cfg.Secured = true, true, func() bool { return true }
		holder.cfg.Authorize = func(_ context.Context, a Access) error {
			if a != (Access{Peer: placed.name, Blob: w.ref}) {
				return errors.New("not placed")
			}
			return nil
		}
		if err := errors.Join(holder.pull(w.ref), placed.pull(w.ref, holder.name)); err != nil {
			w.t.Fatal(err)
		}
		if err := other.pull(w.ref, holder.name); err == nil || !strings.Contains(err.Error(), "not placed") {
			w.t.Errorf("got %v, want the denial", err)
		}
		for _, r := range []request{{Verify: &w.ref}, {Lookup: &image.Query{Name: "x"}}, {Claim: &claim{Key: w.ref.Key()}}} {
			if other.call(other.ctx, holder.name, r, new(any)) == nil {
				w.t.Errorf("the request %+v was served", r)
			}
		}
	})
}

func TestVerifyCopyAcceptsOnlyThePeersOwnData(t *testing.T) {
	simulate(t, []int{4, 1}, func(w *world) {
		leader := w.nodes["a00"]
		for _, name := range []string{"a00", "a01", "b00"} {
			w.nodes[name].store(w.content)
		}
		w.nodes["a02"].store(make([]byte, blobSize))
		for peer, want := range map[string]bool{"a01": true, "b00": true, "a02": false, "a03": false} {
			if err := leader.VerifyCopy(leader.ctx, peer, w.ref); (err == nil) != want {
				w.t.Errorf("%s: got %v, want success: %v", peer, err, want)
			}
		}
	})
}
