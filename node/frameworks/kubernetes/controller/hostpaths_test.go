package controller

import (
	"io"
	"net/http"
	"regexp"
	"strings"
	"testing"

	"muster/node/frameworks/kubernetes/kubeapi"
)

func TestHostPathPoliciesRejectVolumesAndPods(t *testing.T) {
	var created strings.Builder
	api := fakeAPI(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodGet {
			w.WriteHeader(http.StatusNotFound)
		}
		io.Copy(&created, r.Body)
		io.WriteString(w, "{}")
	})
	err := ensureHostPathPolicies(t.Context(), kubeapi.Client{Transport: api})
	want := regexp.MustCompile(`(?s)volumes","validationActions":\["Deny"\].*pods","validationActions":\["Deny"\]`)
	if err != nil || !want.MatchString(created.String()) {
		t.Errorf("created %s, %v; want a match for %s", &created, err, want)
	}
}
