package revocation

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"

	"muster/node/frameworks/kubernetes/kubeapi"
	"muster/node/frameworks/kubernetes/kubeapi/kubeapitest"
)

func TestWebhookDeniesOnlyRemovedMembers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := kubeapitest.New()
		server.SetMode("configmaps", kubeapitest.Down)
		api := kubeapi.Client{Transport: server}
		hook := startWebhook(t.Context(), api)
		defer hook.Stop()
		expect := func(group string, denied bool) {
			t.Helper()
			w, review := httptest.NewRecorder(), `{"spec": {"groups": ["system:nodes", "`+group+`"]}}`
			hook.ServeHTTP(w, httptest.NewRequest(http.MethodPost, "/", strings.NewReader(review)))
			if got := w.Body.String(); strings.Contains(got, `"denied":true`) != denied || !strings.Contains(got, `"allowed":false`) {
				t.Errorf("group %s: got %s, want denied: %v", group, got, denied)
			}
		}
		expect("users", false)
		expect(GroupOf("stolen"), true) // the list is unknown
		server.SetMode("configmaps", kubeapitest.Healthy)
		expect(GroupOf("stolen"), false)
		if err := Publish(t.Context(), api, []string{"old", "stolen"}); err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		expect(GroupOf("stolen"), true)
		expect(GroupOf("honest"), false)
	})
}
