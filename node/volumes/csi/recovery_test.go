package csi

import (
	"testing"
	"testing/synctest"
	"time"

	"muster/isolate/volume/csi/protocol"
	"muster/offers/registry"
)

func TestRecoveredClaimDoesNotDetachALaterContainer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1, protocol.Controller, protocol.Node, protocol.Node)
		w.create(definition("db", single))
		expect(t, w.start("b", "first", "db", single), "")
		const key = "test/vol/db"
		saved, value := registry.NewState(), locked(w, func() []byte { return w.entries[key] })
		entry := &registry.Entry{Store: new(StoreName), Key: new(key), Value: value}
		expect(t, saved.Apply(registry.UpdateEntriesOp(entry)), "")
		expect(t, w.stop("b", "first"), "")
		expect(t, w.start("b", "second", "db", single), "")

		writes, _, err := HoldDeletions(saved)
		expect(t, err, "")
		w.do(func() { w.entries[key] = writes[0].GetValue() })
		w.elect()
		time.Sleep(time.Hour)
		w.expectAttached("db", "b")

		expect(t, w.stop("b", "second"), "")
		expect(t, w.start("c", "third", "db", single), "")
		w.expectAttached("db", "c")
	})
}

func TestHeldDeletionWaitsForConfirmation(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1, protocol.Controller, protocol.Node)
		w.create(definition("db", single))
		const key = "test/vol/db"
		stored := func() []byte { return w.entries[key] }
		saved, deleting := registry.NewState(), append([]byte(`{"deleting":true,`), locked(w, stored)[1:]...)
		entry := &registry.Entry{Store: new(StoreName), Key: new(key), Value: deleting}
		expect(t, saved.Apply(registry.UpdateEntriesOp(entry)), "")

		writes, held, err := HoldDeletions(saved)
		if err != nil || len(held) != 1 {
			t.Fatalf("holds %q with error %v, want one volume", held, err)
		}
		w.do(func() { w.entries[key] = writes[0].GetValue() })
		w.elect()
		time.Sleep(time.Hour)
		expect(t, w.start("b", "first", "db", single), "")
		if w.catalog().Delete(w.ctx, held[0], true) == nil {
			t.Fatal("the confirmation deletes a volume that is in use")
		}
		expect(t, w.stop("b", "first"), "")
		expect(t, w.catalog().Delete(w.ctx, held[0], true), "")
		if left := locked(w, stored); left != nil {
			t.Errorf("the volume remains after the confirmation: %s", left)
		}
	})
}
