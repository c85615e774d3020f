package upgrade

import (
	"encoding/json"
	"net/http"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"muster/node/fleet/release"
	"muster/node/fleet/trial"
	"muster/node/fleet/waves"
	"muster/node/problems"
	"muster/offers/registry"
	"muster/offers/registry/gate"
)

// upgradeAll installs a release that has the current format.
func (f *fakeFleet) upgradeAll(restarts string) {
	f.t.Helper()
	f.request(http.MethodPut, "", validRequest(), "")
	f.expect(waves.Complete, restarts)
	f.change(func() {
		for _, n := range f.nodes {
			if n.Version == newVersion {
				n.Outdated = false
				n.PreviousOperations = registry.PreviousKind()
			}
		}
	})
}

func (f *fakeFleet) finish(query string) (plan release.FinishPlan) {
	f.t.Helper()
	body, err := serve(f.feature.Routes(), http.MethodPost, release.FinishPath+query, nil)
	if err == nil {
		err = json.Unmarshal(body, &plan)
	}
	if err != nil {
		f.t.Fatal(err)
	}
	f.change(func() { f.facts.Operations = f.appliedKind() })
	return plan
}

func (f *fakeFleet) appliedKind() (kind int) {
	f.terms.Read(func(s *registry.State) { kind = s.NewestAppliedKind() })
	return kind
}

func (f *fakeFleet) expectNoRollback(reason string) {
	f.t.Helper()
	for _, query := range []string{"?dryRun=true", ""} {
		_, err := serve(f.feature.cfg.Rollouts.Routes(), http.MethodPost, waves.Path+"/upgrade/rollback"+query, nil)
		if err == nil || !strings.Contains(err.Error(), reason) {
			f.t.Errorf("rollback%s: got %v, want %q", query, err, reason)
		}
	}
}

func (f *fakeFleet) observe() problems.Upgrade {
	var s problems.Snapshot
	if err := f.feature.Observe(f.t.Context(), &s); err != nil {
		f.t.Fatal(err)
	}
	return s.Upgrade
}

func TestFinishingWaitsForRespondingNodesAndRulesOutRollback(t *testing.T) {
	simulate(t, "a shop v1", func(f *fakeFleet) {
		f.node("shop").Consent = optedOut
		f.upgradeAll("a, v1")
		f.request(http.MethodPost, "/finish", nil, "shop runs "+oldVersion)
		if u := f.observe(); u.Unfinished != "" {
			t.Errorf("finishing is suggested before all nodes are upgraded: %+v", u)
		}

		f.change(func() { f.node("shop").Alive = false })
		plan := f.finish("?dryRun=true")
		if !plan.Changes || !plan.RaisesFormat || !slices.Equal(plan.OlderNodes, []string{"shop"}) {
			t.Errorf("got %+v", plan)
		}
		if f.observe().Unfinished == "" {
			t.Error("the unfinished upgrade is not reported")
		}
		f.finish("")
		if got := registry.FormatOfKind(f.appliedKind()); got != gate.Current || f.observe().Unfinished != "" {
			t.Errorf("got format %d and %+v", got, f.observe())
		}

		f.change(func() { f.node("shop").Alive = true })
		if u := f.observe(); len(u.Outdated) != 1 || u.Outdated[0].Name != "shop" {
			t.Errorf("the node that has missed the upgrade is not reported: %+v", u)
		}
		if again := f.finish(""); again.Changes {
			t.Errorf("a repeated request has effects: %+v", again)
		}
		f.expectNoRollback("has finished the upgrade")
		downgrade := validRequest()
		downgrade.Tarballs[0].Operations = registry.PreviousKind()
		f.request(http.MethodPut, "", downgrade, "cannot read the cluster's data")

		f.upgradeAll("a, v1") // as for a node that has joined since
		f.expectNoRollback("has finished the upgrade")
		f.act(waves.Cancel)
		f.expectNoRollback("has finished the upgrade")
		f.expect(waves.None, "a, v1")
	})
}

func TestRollbackThatWouldFailAtVoterChangesNoNode(t *testing.T) {
	simulate(t, "a b v1", func(f *fakeFleet) {
		f.upgradeAll("a, b, v1")
		f.change(func() { f.facts.Operations = registry.NewestKind() })
		f.expectNoRollback("v1 cannot return to its previous binary, because the cluster's data needs release " + gate.CurrentRelease)
		f.expect(waves.Complete, "a, b, v1")
	})
}

func TestRollbackStopsWhenVoterCanNoLongerFollow(t *testing.T) {
	simulate(t, "a b v1", func(f *fakeFleet) {
		f.upgradeAll("a, b, v1")
		f.act(waves.Rollback)
		f.act(waves.Pause)
		f.request(http.MethodPost, "/finish", nil, "still running")
		f.change(func() { f.facts.Operations = registry.NewestKind() })
		f.act(waves.Resume)
		f.expect(waves.Stopped, "a, b, v1")
	})
}

func TestUpgradeIsNotFinishedWhileNodesRestart(t *testing.T) {
	simulate(t, "a", func(f *fakeFleet) {
		f.start()
		synctest.Sleep(stepTime)
		f.request(http.MethodPost, "/finish", nil, "still running")
		f.expect(waves.Complete, "a")
	})
}

func TestUpgradeIsNotFinishedWithAnOfflineVoterOfThePreviousRelease(t *testing.T) {
	simulate(t, "v1", func(f *fakeFleet) {
		f.change(func() { f.node("v1").Alive = false })
		f.request(http.MethodPost, "/finish", nil, "v1 runs "+oldVersion+", and is unresponsive")
	})
}

// A daemon on trial does not count as outdated, but may still return to the previous release.
func TestUpgradeIsNotFinishedWhileANodeIsOnTrial(t *testing.T) {
	simulate(t, "a v1", func(f *fakeFleet) {
		f.upgradeAll("a, v1")
		f.change(func() { f.node("a").status.Phase = trial.Pending })
		f.request(http.MethodPost, "/finish", nil, "a is restarting")
		f.change(func() { f.node("a").status.Phase = trial.Confirmed })
		if plan := f.finish(""); !plan.RaisesFormat {
			t.Errorf("after the trial: got %+v", plan)
		}
	})
}

func TestLeaderDoesNotFinishTheUpgradeToALaterRelease(t *testing.T) {
	simulate(t, "a v1", func(f *fakeFleet) {
		later := validRequest()
		later.Tarballs[0].Operations++
		f.request(http.MethodPut, "", later, "")
		f.expect(waves.Complete, "a, v1")
		f.change(func() { f.facts.Operations = registry.NewestKind() })
		f.request(http.MethodPost, "/finish", nil, "the leader does not run")
		if f.status().Finished {
			t.Error("the plan is finished")
		}
	})
}
