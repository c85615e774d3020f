package controller

import (
	"encoding/json"
	"io"
	"net/http"
	"strings"
	"testing"

	"muster/node/frameworks/kubernetes"
	"muster/node/frameworks/kubernetes/kubeapi"
	"muster/node/frameworks/kubernetes/object"
)

func TestRevertedResizeCoversPodLevelResourcesAndInitContainers(t *testing.T) {
	const (
		one, four = `"resources": {"requests": {"cpu": "1"}}`, `"resources": {"requests": {"cpu": "4"}}`
		container = `"containers": [{"name": "c", ` + one + `}]`
		restored  = `"resources":{"limits":{},"requests":{"cpu":"1000m"}}`
	)
	initContainer := `"initContainers": [{"name": "i", ` + four + `}]`
	for _, test := range []struct{ granted, current, want string }{
		{one, four, `[],` + restored},
		{container, container + "," + four, `[],` + restored},
		{four, four, `[],` + restored}, // a new leader does not know the earlier size
		{initContainer, initContainer, `"name":"i",` + restored},
	} {
		var granted object.Pod
		if err := json.Unmarshal([]byte(`{`+test.granted+`}`), &granted.Spec); err != nil {
			t.Fatal(err)
		}
		var sent strings.Builder
		c := New(Config{})
		c.api = kubeapi.Client{Transport: fakeAPI(func(w http.ResponseWriter, r *http.Request) {
			io.Copy(&sent, r.Body)
			io.WriteString(w, `{"spec": {`+test.current+`}}`)
		})}
		err := c.revertResize(t.Context(), kubernetes.RevertResize{Spec: granted.ShrunkTo(object.ResourceList{CPU: 1})})
		if err != nil || !strings.Contains(sent.String(), test.want) {
			t.Errorf("%+v: sent %s, %v", test, &sent, err)
		}
	}
}
