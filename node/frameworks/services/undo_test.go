package services

import (
	"testing"
	"time"

	"muster/offers/tenant"
)

func TestUndoSkipsVersionsThatNeverBecameStable(t *testing.T) {
	for name, undo := range map[string]func(trialWorld, *Deployment){
		"request": func(w trialWorld, d *Deployment) {
			u, err := w.s.RevertUpdate(d.ID)
			if err == nil {
				_, err = w.s.Deploy(w.now, u)
			}
			if err != nil {
				w.t.Fatal(err)
			}
		},
		"deadline": func(w trialWorld, d *Deployment) {
			w.s.ScheduleRollback(w.now, d, time.Minute)
			w.playLines("wait 2m")
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := newTrialWorld(t, `"instances":1`)
			w.playLines(`change /web :: {"labels":{"a":"b"}}`, "wait 1s", trialUpdate)
			w.crash(maxAttempts)
			w.playLines(`change /web force :: {"cmd":"v3"}`)
			w.crash(1)
			w.lead()

			d := w.s.deployments[0]
			if named, last := w.s.RollbackVersions(*d)["/web"], w.s.LastStableVersion("/web"); named != 2 || last != 2 {
				t.Errorf("the deployment names version %d, and the history %d, want 2", named, last)
			}
			undo(w, d)
			if a := w.s.App("/web"); a.Cmd != "v1" || a.Labels["a"] != "b" {
				t.Errorf("got the command %s with the labels %v", a.Cmd, a.Labels)
			}
		})
	}
}

func TestUndoRestoresNoOldVersionThatExceedsTheGroupsPolicy(t *testing.T) {
	w := newWorld(t)
	directory := tenant.NewDirectory(tenant.Groups{"/shop": {ID: "/shop"}}, nil)
	w.cluster.Tenants = func() tenant.Directory { return directory }
	w.lead()
	w.playLines(`run :: {"id":"/shop/web","cmd":"x"}`, `run :: {"id":"/web","cmd":"x"}`)
	for id, want := range map[string]bool{"/shop/web": false, "/web": true} {
		if got := w.s.services[id].mayRestore(w.s.App(id)); got != want {
			t.Errorf("%s: got %t, want %t", id, got, want)
		}
	}
}
