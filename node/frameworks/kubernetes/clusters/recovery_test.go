package clusters

import (
	"net/http"
	"testing"

	"muster/node/frameworks/kubernetes/spec"
	"muster/offers/registry"
)

func TestHeldDeletionWaitsForConfirmation(t *testing.T) {
	runTest(t, func(h *harness) {
		h.create()
		h.request("DELETE", "/default", "", http.StatusOK)
		h.resign()
		writes, held, err := HoldDeletions(h.log.State)
		if err != nil || len(held) != 1 {
			h.Fatalf("holds %+v with error %v, want one deletion", held, err)
		}
		if err := h.log.State.Apply(registry.UpdateEntriesOp(writes...)); err != nil {
			h.Fatal(err)
		}
		h.electLeader()
		h.settle()
		if st := h.status(); st.State == spec.Deleting {
			h.Fatalf("the deletion resumes without a confirmation: %+v", st)
		}
		if err := h.leader.Supervisor().ResumeDeletion(h.Context(), held[0].Target); err != nil {
			h.Fatal(err)
		}
		close(h.workloadRemoved)
		h.settle()
		h.request("GET", "/default", "", http.StatusNotFound)
	})
}
