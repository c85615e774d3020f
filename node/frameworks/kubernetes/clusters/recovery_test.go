package clusters

import (
	"net/http"
	"testing"

	"muster/node/frameworks/kubernetes/spec"
	"muster/offers/registry"
	"muster/offers/registry/gate"
)

func TestHeldDeletionWaitsForConfirmation(t *testing.T) {
	runTest(t, func(h *harness) {
		h.create()
		h.request("DELETE", "/default", "", http.StatusOK)
		h.resign()
		saved := registry.NewState()
		entry := &registry.Entry{Store: new(Store), Key: new("default"), Value: h.store.entries()["default"]}
		if err := saved.Apply(registry.Update(gate.V3, entry)); err != nil {
			h.Fatal(err)
		}
		writes, held, err := HoldDeletions(saved)
		if err != nil || len(held) != 1 {
			h.Fatalf("holds %+v with error %v, want one deletion", held, err)
		}
		h.store.put(writes[0].GetKey(), writes[0].GetValue())
		h.electLeader()
		h.settle()
		if st := h.status(); st.State == spec.Deleting {
			h.Fatalf("the deletion resumes without a confirmation: %+v", st)
		}
		if err := h.leader.ResumeDeletion(h.Context(), held[0].Target); err != nil {
			h.Fatal(err)
		}
		close(h.workloadRemoved)
		h.settle()
		h.request("GET", "/default", "", http.StatusNotFound)
	})
}
