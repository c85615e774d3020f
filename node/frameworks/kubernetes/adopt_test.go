package kubernetes

import (
	"encoding/json"
	"strings"
	"testing"
)

func TestPodsWithWritableHostPathsAreReported(t *testing.T) {
	const writer = `{"metadata": {"annotations": {}}, "spec": {
		"volumes": [{"name": "v", "hostPath": {"path": "/data"}}],
		"containers": [{"volumeMounts": [{"name": "v", "readOnly": false}]}]}}`
	for _, c := range []struct {
		from, to string
		want     int
	}{
		{"", "", 1},
		{"containers", "initContainers", 1},
		{"false", "true", 0},
		{"/data", "/var/log/pods", 0},
		{"hostPath", "nfs", 0},
		{"{}", `{"muster/ephemeral": "true"}`, 0},
	} {
		p := &pod{}
		if err := json.Unmarshal([]byte(strings.Replace(writer, c.from, c.to, 1)), &p.Pod); err != nil {
			t.Fatal(err)
		}
		s := &Scheduler{}
		s.pods = map[string]*pod{"running": p, "finished": {}}
		if got := s.storageProblems(); len(got) != c.want {
			t.Errorf("%+v: got %q", c, got)
		}
	}
}
