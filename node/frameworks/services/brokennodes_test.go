package services

import "testing"

func TestUpdateFinishesDespiteANodeThatWasAlreadyFailing(t *testing.T) {
	for name, strategy := range map[string]string{
		"default": `"cpus":1`,
		"waves":   `"upgradeStrategy":{"rollout":{"waves":[{"percent":25}],"pauseSeconds":0}}`,
	} {
		t.Run(name, func(t *testing.T) {
			w := newShops(t, `"healthChecks":[{"protocol":"TCP"}],`+strategy)
			w.stuck = "a"
			w.expect("1111", w.crash("a"))
			w.expect("2222", deploy("2"))
			w.expectStatus("deploying: true") // the update may be the fix
			w.expect("2222", "lead")
			w.expect("2222", w.crash("a"))
			w.expectStatus("deploying: false")
		})
	}
}

func TestSeriesOfBadUpdatesTakesDownNoFurtherNode(t *testing.T) {
	w := newShops(t, `"healthChecks":[{"protocol":"TCP"}]`)
	w.stuck = "a"
	w.expect("2111", deploy("2"))
	w.expect("2111", w.crash("a"))
	w.expect("3111", deploy("3"))
	w.expect("3111", w.crash("a"))
}

func TestFailureCountsAfterABrokenNodeHasRecovered(t *testing.T) {
	for _, failure := range []string{"FAILED", "RUNNING unhealthy"} {
		for wait, want := range map[string]int{"wait 5s": 0, "wait 2m": 1} {
			w := withRollout(t, `{"waves":[{"labels":{"shop":"a"},"manual":true}]}`)
			w.stuck = "a"
			w.expect("1111", w.crash("a"))
			w.expect("2111", deploy("2"))
			w.stuck = ""
			w.expect("2111", "wait 1s")
			w.play("> " + wait + "\n> is " + w.task("a") + " " + failure + "\n")
			if failure != "FAILED" {
				w.play("> " + w.crash("a") + "\n")
			}
			if got := w.s.services[tillID].rollout.Failed; len(got) != want {
				t.Errorf("%s, %s: got the failed nodes %v, want %d", wait, failure, got, want)
			}
		}
	}
}
