package controller

import (
	"io"
	"net/http"
	"regexp"
	"strings"
	"testing"

	"muster/node/frameworks/kubernetes/kubeapi"
)

func TestHostPathPoliciesRejectPodsUnlessWorkloadsNeedThem(t *testing.T) {
	const pod = `{"spec": {"volumes": [{"name": "v", "hostPath": {"path": "/data"}}],
		"containers": [{"volumeMounts": [{"name": "v"}]}]}}`
	const controller = `{"spec": {"template": ` + pod + `}}`
	for _, c := range []struct{ collection, item, action string }{
		{"pods", "", "Deny"},
		{"pods", strings.Replace(pod, "/data", "/var/log", 1), "Deny"},
		{"pods", `{"metadata": {"annotations": {"muster/ephemeral": "true"}},` + pod[1:], "Deny"},
		{"pods", strings.Replace(pod, "/data", "/tmp/job", 1), "Deny"},
		{"pods", pod, "Warn"},
		{"daemonsets", controller, "Warn"},
		{"cronjobs", `{"spec": {"jobTemplate": ` + controller + `}}`, "Warn"},
	} {
		var created strings.Builder
		api := fakeAPI(func(w http.ResponseWriter, r *http.Request) {
			items := ""
			if strings.Contains(r.URL.Path, "muster-host-paths") {
				w.WriteHeader(http.StatusNotFound)
			} else if strings.HasSuffix(r.URL.Path, c.collection) {
				items = c.item
			}
			io.Copy(&created, r.Body)
			io.WriteString(w, `{"items": [`+items+`]}`)
		})
		err := ensureHostPathPolicies(t.Context(), kubeapi.Client{Transport: api})
		want := regexp.MustCompile(`(?s)volumes","validationActions":\["Deny"\].*pods","validationActions":\["` + c.action)
		if err != nil || !want.MatchString(created.String()) {
			t.Errorf("%+v: created %s, %v; want a match for %s", c, &created, err, want)
		}
	}
}
