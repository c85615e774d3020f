package upgrade

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"muster/node/feature"
	"muster/node/fleet/release"
	"muster/node/fleet/rollout"
	"muster/node/fleet/trial"
	"muster/node/fleet/waves"
	"muster/node/problems"
	"muster/offers/registry"
)

func TestEachNodeRestartsOnceDespiteLeaderChanges(t *testing.T) {
	simulate(t, "a b c d e v1 v2 v3", func(f *fakeFleet) {
		f.start()
		for range 100 {
			synctest.Sleep(3 * time.Second)
			f.elect()
		}
		f.expect(waves.Complete, "a, b c, d e, v1, v2, v3")
	})
}

func TestFailureStopsUpgradeUntilAdminDecides(t *testing.T) {
	for cause, fail := range map[string]func(*fakeNode){
		"rolled back: it exited": func(n *fakeNode) { n.rollsBack = true },
		"no space left":          func(n *fakeNode) { n.diskFull = true },
		"unknown signer":         func(n *fakeNode) { n.distrusts = true },
		"opted out":              func(n *fakeNode) { n.installer.cfg.OptOut = true },
	} {
		simulate(t, "a b", func(f *fakeFleet) {
			var once, twice string
			if fail(f.node("a")); f.node("a").rollsBack {
				once, twice = "a", "a, a"
			}
			f.start()
			f.expect(waves.Stopped, once)
			var s problems.Snapshot
			err := f.feature.Observe(f.t.Context(), &s)
			if got := fmt.Sprint(s.Upgrade); err != nil || !strings.Contains(got, cause) || strings.Contains(got, "its log") {
				f.t.Errorf("got %+v and %v, want the cause %q", s.Upgrade, err, cause)
			}
			f.request(http.MethodPost, "/resume", nil, "")
			f.expect(waves.Stopped, twice)
			f.request(http.MethodPost, "/skip", release.SkipRequest{Nodes: []string{"a", "x"}}, `no node is named "x"`)
			f.request(http.MethodPost, "/skip", release.SkipRequest{Nodes: []string{"a"}}, "")
			f.expect(waves.Complete, strings.TrimPrefix(twice+", b", ", "))
		})
	}
}

func TestFailureKeepsRestOfWaveFromRestarting(t *testing.T) {
	simulate(t, "a b c", func(f *fakeFleet) {
		f.node("b").distrusts = true
		f.start()
		f.expect(waves.Stopped, "a")
	})
}

func TestOfflineAndNewNodesCatchUpWithoutPolling(t *testing.T) {
	simulate(t, "a b", func(f *fakeFleet) {
		f.start()
		synctest.Sleep(stepTime / 2)
		f.change(func() { f.node("a").Alive = false })
		f.expect(waves.AwaitingOffline, "b")
		f.change(func() { f.calls = 0 })
		synctest.Sleep(time.Hour)
		f.change(func() {
			if f.node("a").Alive = true; f.calls > 1 {
				f.t.Errorf("the idle leader made %d calls", f.calls)
			}
		})
		f.expect(waves.Complete, "b, a")
		f.join("c")
		admit := &registry.Op{Op: &registry.Op_AdmitMember{AdmitMember: &registry.AdmitMember{PeerId: new("c"), Name: new("c")}}}
		if err := f.terms.Current().Commit(f.t.Context(), admit); err != nil {
			f.t.Fatal(err)
		}
		f.expect(waves.Complete, "b, a, c")
	})
}

func TestVoterDoesNotRestartIfAnotherFailsDuringItsDownload(t *testing.T) {
	simulate(t, "v1 v2 v3", func(f *fakeFleet) {
		f.start()
		synctest.Sleep(stepTime / 2)
		f.change(func() { f.node("v3").Alive = false })
		f.expect(waves.AwaitingQuorum, "")
		f.change(func() { f.node("v3").Alive = true })
		f.expect(waves.Complete, "v1, v2, v3")
	})
}

func TestNodesThatBecomeVotersInOneWaveRestartSeparately(t *testing.T) {
	simulate(t, "a b c v1", func(f *fakeFleet) {
		f.start()
		for f.status().Count(release.Downloading) < 2 {
			synctest.Sleep(pollInterval)
		}
		f.change(func() { f.node("b").Role, f.node("c").Role = waves.Voter, waves.Voter })
		f.expect(waves.Complete, "a, b, c, v1")
	})
}

func TestBusyVoterInstallsLaterIfQuorumAllows(t *testing.T) {
	simulate(t, "v1 v2 v3", func(f *fakeFleet) {
		f.node("v1").busy = true
		f.start()
		synctest.Sleep(time.Minute)
		f.change(func() { f.node("v3").Alive = false })
		synctest.Sleep(time.Minute)
		f.change(func() { f.node("v1").busy = false })
		f.expect(waves.AwaitingQuorum, "")
		f.change(func() { f.node("v3").Alive = true })
		f.expect(waves.Complete, "v1, v2, v3")
	})
}

func TestNodeThatVanishesWhileRestartingReportsWhenItReturns(t *testing.T) {
	simulate(t, "a b", func(f *fakeFleet) {
		f.start()
		synctest.Sleep(2 * stepTime)
		f.change(func() { f.node("a").Alive = false })
		f.expect(waves.AwaitingOffline, "a, b")
		f.change(func() { f.node("a").Alive = true })
		f.expect(waves.Complete, "a, b")
	})
}

func TestIneligibleNodesAreLeftAlone(t *testing.T) {
	simulate(t, "a current newer out risc unselected", func(f *fakeFleet) {
		f.node("current").Version, f.node("newer").Version, f.node("risc").Architecture = newVersion, "1.10.0+c", "riscv64"
		f.node("out").Consent = optedOut
		r := validRequest()
		r.Selector.Nodes = strings.Fields("a current newer out risc")
		f.request(http.MethodPut, "", r, "")
		if s := f.expect(waves.Complete, "a"); s.Count(release.Skipped) != 3 || len(s.Nodes) != 5 {
			f.t.Errorf("%+v", s)
		}
		f.change(func() { f.node("a").Version, f.node("current").Version = oldVersion, oldVersion }) // by hand
		f.expect(waves.Complete, "a")
		r.Selector.Nodes = []string{"newer"}
		f.request(http.MethodPut, "", r, "--allow-downgrade")
		r.AllowDowngrade = true
		f.request(http.MethodPut, "", r, "")
		f.expect(waves.Complete, "a, newer")
	})
}

func TestUpgradeStopsAfterRecoveryOrUseOfNewerFeatures(t *testing.T) {
	for reason, facts := range map[string]rollout.Facts{"recovered": {Epoch: 1}, "cannot read": {Operations: registry.NewestKind() + 1}} {
		simulate(t, "a", func(f *fakeFleet) {
			f.start()
			synctest.Sleep(stepTime / 2)
			f.change(func() { f.facts = facts })
			if s := f.expect(waves.Stopped, ""); !strings.Contains(s.Reason, reason) {
				f.t.Errorf("got %q, want %q", s.Reason, reason)
			}
		})
	}
}

func TestRejectedAndCanceledRequestsRestartNothing(t *testing.T) {
	simulate(t, "a", func(f *fakeFleet) {
		f.facts.Operations = registry.NewestKind()
		for want, edit := range map[string]func(*release.Request){
			"cannot read":  func(r *release.Request) { r.Tarballs[0].Operations-- },
			"is empty":     func(r *release.Request) { r.Tarballs = nil },
			"two tarballs": func(r *release.Request) { r.Tarballs = append(r.Tarballs, r.Tarballs[0]) },
			"only one release": func(r *release.Request) {
				r.Tarballs = append(r.Tarballs, r.Tarballs[0])
				r.Tarballs[1].Version = "2.0.0"
			},
			"digest":           func(r *release.Request) { r.Tarballs[0].Digest = "" },
			"wave size":        func(r *release.Request) { r.WaveSize = -1 },
			"health timeout":   func(r *release.Request) { r.HealthTimeout = 1 },
			"no node is named": func(r *release.Request) { r.Selector.Nodes = []string{"a", "x"} },
			"no node matches":  func(r *release.Request) { r.Selector.Pools = []string{"x"} },
		} {
			r := validRequest()
			edit(&r)
			f.request(http.MethodPut, "", r, want)
		}
		f.unpushed = true
		f.request(http.MethodPut, "", validRequest(), "has not been pushed")
		f.request(http.MethodPut, "?dryRun=true", validRequest(), "")
		f.request(http.MethodPost, "/resume", nil, "there is no upgrade")
		f.unpushed = false
		f.start()
		f.request(http.MethodPut, "", validRequest(), "still running")
		synctest.Sleep(stepTime / 2)
		f.request(http.MethodDelete, "", nil, "")
		f.expect(release.None, "")
	})
}

func TestNodeRejectsInstructionForAnotherNodeOrArchitecture(t *testing.T) {
	simulate(t, "a", func(f *fakeFleet) {
		for _, in := range []instruction{{Peer: "b", Tarball: validRequest().Tarballs[0]}, {Peer: "a"}} {
			signed, err := f.Sign(in)
			if err == nil {
				_, err = serve(f.node("a").installer.Routes(), http.MethodPost, instructionPath, signed)
			}
			if feature.Status(err) != statusUnverified {
				f.t.Errorf("%+v: %v", in, err)
			}
		}
	})
}

func TestReportsOutOfTurnAreIgnoredAndReasonsAreLimited(t *testing.T) {
	before := step{State: release.Downloading, Attempt: "2"}
	for _, r := range []report{{Attempt: "1", State: release.Failed}, {Attempt: "2", State: release.Upgraded}} {
		if got := before.after(r, false); got != before {
			t.Errorf("%+v: got %+v", r, got)
		}
	}
	long := report{Attempt: "2", State: release.Failed, Reason: strings.Repeat("x", 1<<20)}
	if got := len(before.after(long, false).Reason); got != maxReason {
		t.Errorf("stored %d bytes", got)
	}
}

func TestUpgradeStartsAgainIfSnapshotHasRestartingNode(t *testing.T) {
	simulate(t, "a", func(f *fakeFleet) {
		f.node("a").busy = true
		f.start()
		synctest.Sleep(time.Minute)
		f.change(func() { f.facts.Epoch++ })
		f.expect(waves.Stopped, "")
		f.change(func() { f.node("a").busy = false })
		f.expect(waves.Stopped, "")
		f.start()
		f.expect(waves.Complete, "a")
	})
}

func TestFinishedUpgradeIgnoresOutageOfNewerNode(t *testing.T) {
	simulate(t, "a newer", func(f *fakeFleet) {
		f.node("newer").Version = "2.0.0"
		f.start()
		f.expect(waves.Complete, "a")
		f.change(func() { f.facts.Operations, f.node("newer").Alive = registry.NewestKind()+1, false })
		f.expect(waves.Complete, "a")
	})
}

func TestNodeThatStaysOnTrialDoesNotBlockNextUpgrade(t *testing.T) {
	simulate(t, "a b", func(f *fakeFleet) {
		f.node("b").status.Phase, f.restarts = trial.Pending, []string{""}
		f.start()
		if s := f.expect(waves.Running, "a"); s.Nodes[1].Reason == "" {
			f.t.Errorf("the status does not explain the wait: %+v", s)
		}
		f.start()
	})
}

func TestStoppedUpgradeIsNotReplacedWhileNodeRestarts(t *testing.T) {
	simulate(t, "a b c", func(f *fakeFleet) {
		f.node("b").busy, f.node("c").rollsBack = true, true
		f.start()
		synctest.Sleep(5 * stepTime)
		f.change(func() { f.node("b").Alive = false })
		for f.status().State != waves.Stopped {
			synctest.Sleep(pollInterval)
		}
		f.request(http.MethodPut, "", validRequest(), "still running")
	})
}

func TestNodeDoesNotRestartDuringAnotherTrial(t *testing.T) {
	simulate(t, "a", func(f *fakeFleet) {
		f.start()
		synctest.Sleep(stepTime / 2)
		f.change(func() { f.node("a").status.Phase, f.restarts = trial.Pending, []string{""} })
		f.expect(waves.Running, "")
		f.change(func() { f.node("a").status.Phase, f.restarts = trial.Confirmed, nil })
		f.expect(waves.Complete, "a")
	})
}

func TestLostContactIsRetried(t *testing.T) {
	simulate(t, "a b", func(f *fakeFleet) {
		f.node("a").losses = 2
		f.start()
		f.expect(waves.Complete, "a, a, a, b")
	})
}

func TestRollbackReturnsOnlyUpgradedNodes(t *testing.T) {
	simulate(t, "a b c current", func(f *fakeFleet) {
		f.node("c").Alive, f.node("current").Version = false, newVersion
		f.start()
		for f.status().Nodes[1].State != release.Restarting {
			synctest.Sleep(pollInterval)
		}
		synctest.Sleep(stepTime / 2) // b is unpacking the release
		f.act(waves.Rollback)
		f.change(func() {
			f.node("c").Alive, f.node("b").Role, f.facts.Operations = true, waves.Standby, registry.NewestKind()
		})
		f.expect(waves.Stopped, "a, a b") // only a worker can ignore the newer format
		f.change(func() { f.facts.Operations = registry.PreviousKind() })
		f.act(waves.Resume)
		if s := f.expect(waves.Complete, "a, a b, b"); s.Count(release.Skipped) != 1 || s.Nodes[1].Version != oldVersion {
			f.t.Errorf("got %+v", s)
		}
	})
}

func TestRollbackFollowsPilotsPacingAndCancellation(t *testing.T) {
	simulate(t, "a b v1", func(f *fakeFleet) {
		r := validRequest()
		r.Selector.Nodes, r.Rollout.MaxFailures = []string{"a"}, 1
		f.request(http.MethodPut, "", r, "")
		f.expect(waves.Complete, "a")
		f.start()
		f.act(waves.Pause)
		f.elect()
		f.expect(waves.Paused, "a")
		f.act(waves.Resume)
		f.expect(waves.Complete, "a, b, v1")
		f.act(waves.Cancel)
		f.expect(waves.None, "a, b, v1")
		f.act(waves.Rollback)
		f.expect(waves.Complete, "a, b, v1, a, b, v1")
	})
}
