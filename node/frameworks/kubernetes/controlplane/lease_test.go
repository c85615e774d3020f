package controlplane

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"muster/node/frameworks/kubernetes/kubeapi"
)

func TestOnlyTheOwnLeaseIsReleased(t *testing.T) {
	for holder, want := range map[string]string{
		"self_1":    `{"metadata":{"resourceVersion":"7"},"spec":{"holderIdentity":""}}`,
		"selfish_1": "",
	} {
		var patch strings.Builder
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			io.Copy(&patch, r.Body)
			io.WriteString(w, `{"metadata": {"resourceVersion": "7"}, "spec": {"holderIdentity": "`+holder+`"}}`)
		}))
		api := kubeapi.Client{URL: server.URL, Transport: server.Client().Transport}
		err := releaseLeaseOf(t.Context(), api, "lease", "self")
		server.Close()
		if got := strings.TrimSpace(patch.String()); err != nil || got != want {
			t.Errorf("holder %s: got the patch %q, %v", holder, got, err)
		}
	}
}
