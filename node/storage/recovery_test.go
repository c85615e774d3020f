package storage

import (
	"testing"
	"testing/synctest"
	"time"

	"muster/isolate/volume/csi/protocol"
	"muster/offers/registry"
	"muster/offers/registry/gate"
)

func TestRecoveredClaimDoesNotDetachALaterContainer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1, protocol.Controller, protocol.Node, protocol.Node)
		w.create(definition("db", single))
		expect(t, w.start("b", "first", "db", single), "")
		const key = "test/vol/db"
		saved, value := registry.NewState(), locked(w, func() []byte { return w.entries[key] })
		entry := &registry.Entry{Store: new(StoreName), Key: new(key), Value: value}
		expect(t, saved.Apply(registry.Update(gate.V0, entry)), "")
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
