package service

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"muster/offers/extension/tasklabel"
)

func TestRestartWithPullFailsForAnEarlierDigest(t *testing.T) {
	for pin, wantError := range map[tasklabel.ImagePin]bool{
		{Digest: "new"}: false, {Reason: "only workers reach the image registry"}: false, {Digest: "old", Reason: "down"}: true,
	} {
		if err := checkPinsAreCurrent(tasklabel.ImagePins{pin}); (err != nil) != wantError {
			t.Errorf("%+v: error = %v", pin, err)
		}
	}
}

func TestRestartWithPullWhenCachedTagsCannotBeRefreshed(t *testing.T) {
	for _, forcePull := range []bool{true, false} {
		restarted := false
		_, err := execute(t, func(w http.ResponseWriter, r *http.Request) {
			switch r.URL.Path {
			case "/v2/apps/web":
				fmt.Fprintf(w, `{"app":{"id":"/web","container":{"type":"DOCKER","docker":{"image":"x","forcePullImage":%t}}}}`,
					forcePull)
			case "/v2/apps/web/restart":
				restarted = true
				fmt.Fprint(w, `{"deploymentId":"d"}`)
			default:
				w.WriteHeader(http.StatusForbidden)
			}
		}, "", "restart", "web", "--pull", "--wait=false")
		namesRemedy := strings.Contains(fmt.Sprint(err), "set forcePullImage")
		if restarted != forcePull || (err == nil) != forcePull || namesRemedy == forcePull {
			t.Errorf("forcePullImage=%t: restarted = %t, error = %v", forcePull, restarted, err)
		}
	}
}
