package clusters

import (
	"net/http"
	"testing"
)

func TestSmallClusterUsesAllMachinesUnlessANumberIsGiven(t *testing.T) {
	for fields, want := range map[string]bool{"": true, `, "minNodes": 1`: false, `, "allMachines": false`: false} {
		runTest(t, func(h *harness) {
			h.request("POST", "", `{"image": "v1"`+fields+`}`, http.StatusOK)
			if got := h.status().Cluster; got.AllMachines != want || got.MinNodes != 1 {
				h.Errorf("%q: got %+v, want allMachines %t", fields, got, want)
			}
			if h.request("PATCH", "/default", `{"minNodes": 2}`, http.StatusOK); h.status().Cluster.AllMachines {
				h.Error("minNodes has not replaced allMachines")
			}
		})
	}
}
