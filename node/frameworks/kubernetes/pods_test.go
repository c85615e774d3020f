package kubernetes

import (
	"encoding/json"
	"slices"
	"testing"
)

func TestMirrorPodsGiveNodeNoImagesOrTraffic(t *testing.T) {
	s := &Scheduler{objects: newObjects(), nodes: map[string]*node{"n": {Name: "n", Agent: "a"}}}
	s.podsByNode["n"] = map[string]*pod{}
	for uid, text := range map[string]string{
		"web": `{"spec": {"containers": [{"image": "web"}], "ephemeralContainers": [{"image": "debug"}]}}`,
		"mirror": `{"metadata": {"annotations": {"kubernetes.io/config.mirror": ""}},
			"spec": {"containers": [{"image": "bank"}]}}`,
	} {
		s.podsByNode["n"][uid] = &pod{uid: uid, task: &task{Node: "n"}}
		if err := json.Unmarshal([]byte(text), &s.podsByNode["n"][uid].Pod); err != nil {
			t.Fatal(err)
		}
	}
	if got := s.podAgents(); len(got) != 1 || got["web"] != "a" {
		t.Errorf("pods that may receive traffic: got %v", got)
	}
	for agent, want := range map[string][]string{"a": {"debug", "web"}, "other": nil} {
		if got := s.ImagesOn(agent); !slices.Equal(got, want) {
			t.Errorf("agent %s: got %q, want %q", agent, got, want)
		}
	}
}
