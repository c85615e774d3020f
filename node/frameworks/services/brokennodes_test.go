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
