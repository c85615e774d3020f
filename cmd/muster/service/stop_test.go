package service

import (
	"fmt"
	"io"
	"net/http"
	"path"
	"slices"
	"strings"
	"testing"
)

func TestStopDeletesAllServicesInOneDeployment(t *testing.T) {
	for _, c := range []struct {
		args string
		want []string
	}{
		{"a b /a", []string{"/v2/apps[/a /b]"}},
		{"a", []string{"/v2/apps/a[]"}},
		{"a missing", nil},
	} {
		var deletes []string
		_, err := execute(t, func(w http.ResponseWriter, r *http.Request) {
			switch {
			case r.Method == http.MethodDelete:
				deletes = append(deletes, fmt.Sprint(r.URL.Path, r.URL.Query()["id"]))
				io.WriteString(w, `{"deploymentId": "d"}`)
			case r.URL.Path == "/v2/deployments": // the deployment never finishes, because it took over a service of an overridden deployment
				io.WriteString(w, `[{"id": "d", "currentStep": 2, "steps": [{"actions": [{"action": "StopApplication"}]},
					{"actions": [{"action": "ScaleApplication", "app": "/c"}]}]}]`)
			case r.URL.Path == "/v2/apps":
				io.WriteString(w, `{"apps": []}`)
			case deletes != nil || strings.HasSuffix(r.URL.Path, "missing"):
				http.Error(w, `{"message": "does not exist"}`, http.StatusNotFound)
			default:
				fmt.Fprintf(w, `{"app": {"id": "/%s"}}`, path.Base(r.URL.Path))
			}
		}, "", strings.Fields("rm --yes "+c.args)...)
		if (err != nil) != (c.want == nil) || !slices.Equal(deletes, c.want) {
			t.Errorf("service rm %s sent delete requests %q (error %v), want %q", c.args, deletes, err, c.want)
		}
	}
}
