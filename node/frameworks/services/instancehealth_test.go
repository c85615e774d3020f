package services

import "testing"

func TestInstanceHealthNamesEachCrashedTaskAcrossFailover(t *testing.T) {
	w := moveWorld{newWorld(t)}
	w.steps("lead", "nodes a b c", `run :: {"id":"/till","cmd":"serve","mode":"global","cpus":1,"backoffSeconds":100}`,
		"offer a,b,c cpus:4;mem:4096;ports:[31000-32000]", "is till#1 till#2 till#3 RUNNING", "is till#1 till#2 FAILED")
	for _, step := range []string{"wait 1s", "lead"} {
		w.steps(step)
		crashed := map[string]string{}
		for h := range w.s.InstanceHealths(w.now) {
			if h.Fault != "" && h.Task != "" {
				crashed[h.Task] = h.Agent
			}
		}
		if len(crashed) != 2 {
			t.Errorf("after %q: got %v, want two tasks", step, crashed)
		}
	}
}
