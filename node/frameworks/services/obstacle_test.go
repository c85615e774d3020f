package services

import (
	"testing"

	"muster/node/frameworks/definition"
	"muster/node/frameworks/placement/placementtest"
	"muster/offers/mesos"
	"muster/offers/registry"
	"muster/offers/resource"
)

func TestPreviewFindsObstacles(t *testing.T) {
	w := moveWorld{newWorld(t)}
	total, err := resource.Parse("cpus:4;mem:4096;disk:1000;ports:[31000-32000]")
	w.must(err)
	agents := []*registry.Agent{{
		Info: &mesos.AgentInfo{Id: &mesos.AgentID{Value: new("a")}, Hostname: new("a"), Resources: total.Proto()},
	}}
	cluster := &placementtest.Cluster{Agents: func() []*registry.Agent { return agents }}
	s, err := New([32]byte{}, nil, placementtest.Policy(cluster))
	w.must(err)

	const elsewhere = `"constraints":[["hostname","IS","b"]]`
	for fields, want := range map[string]bool{
		`"cpus":4`:                     true,
		`"cpus":5`:                     false,
		`"cpus":5,"instances":0`:       true,
		`"cpus":3,"instances":2`:       false,
		`"cpus":5,"mode":"global"`:     false,
		elsewhere:                      false,
		elsewhere + `,"mode":"global"`: true,
		`"requirePorts":true,"portDefinitions":[{"port":80}],"role":"slave_public"`: false,
	} {
		parsed, err := definition.Parse([]byte(`{"id":"/web","cmd":"x",` + fields + "}"))
		w.must(err)
		a, err := parsed.New()
		w.must(err)
		planned, err := s.Preview(w.now, Update{Services: Change{"/web": a}})
		w.must(err)
		if got := s.PlannedObstacle(planned["/web"]); (got == nil) != want {
			t.Errorf("%s: got the obstacle %v, want it to fit: %v", fields, got, want)
		}
	}
}
