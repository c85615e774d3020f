package revocation

import (
	"context"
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
		if err := Publish(t.Context(), api, []string{"old", "stolen"}, nil); err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		expect(GroupOf("stolen"), true)
		expect(GroupOf("honest"), false)
	})
}

func TestEachRemovalRestartsTheAPIServersOnce(t *testing.T) {
	api := kubeapi.Client{Transport: kubeapitest.New()}
	for n, step := range []struct {
		removed        string
		done, wantCall bool
	}{{"", true, false}, {"a", false, true}, {"a", true, true}, {"a", true, false}, {"a b", true, true}} {
		called := false
		err := Publish(t.Context(), api, strings.Fields(step.removed), func(ctx context.Context) (bool, error) {
			var stored list
			err := api.Get(ctx, listPath, &stored)
			if called = true; !strings.Contains(stored.Data.Members, hashOf("a")) {
				t.Error("the restart precedes the denial")
			}
			return step.done, err
		})
		if err != nil || called != step.wantCall {
			t.Errorf("step %d: restart called: %v, error %v", n, called, err)
		}
	}
}
