package nodesettings

import (
	"cmp"
	"fmt"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"muster/node/agent/state"
	"muster/node/fleet/profile"
	"muster/node/fleet/waves"
	"muster/node/problems"
	"muster/offers/mesos"
	"muster/offers/registry"
	"muster/offers/registry/gate"
	"muster/offers/resource"
)

const stoppedAtB = "a:pending b:failed c:pending d:pending e:pending"

func (w *world) setZone(zone string) {
	w.call("PUT", "/profiles/p", `{"values": {"zone": "`+zone+`"}}`)
}

func TestRolloutSurvivesFailoversAndThenIdles(t *testing.T) {
	simulate(t, func(w *world) {
		w.setZone("z")
		for range 20 {
			synctest.Sleep(3 * time.Second)
			w.failOver()
		}
		w.expect(5, "")
		w.edit("a", func(*fakeNode) { w.activity = 0 })
		if w.expect(0, ""); w.activity > 0 {
			w.Errorf("the idle leader has run %d steps", w.activity)
		}
		w.setZone("z")
		w.call("DELETE", "/profiles/p?dryRun=true", "")
		w.call("PUT", "/profiles/p?dryRun=true", `{"values": {}}`)
		w.expect(0, "")
		w.call("DELETE", "/profiles/p", "")
		w.expect(5, "")
	})
}

func TestFailureStopsRolloutUntilAnAdminActs(t *testing.T) {
	simulate(t, func(w *world) {
		w.setZone("good")
		w.expect(5, "")
		w.edit("b", func(n *fakeNode) { n.reverts = true })
		w.setZone("bad")
		w.expect(1, stoppedAtB)
		var s problems.Snapshot
		w.check(w.feature.Observe(w.Context(), &s))
		if got := fmt.Sprint(s.UnappliedSettings); got != "[{b b the node returned to its previous settings}]" {
			w.Errorf("got the problems %s", got)
		}
		if list, err := w.feature.Approvals("b"); err != nil || *list[0].Zone != "good" || list[1].Zone != nil {
			w.Errorf("got the approvals %v, %v", list, err)
		}
		w.failOver()
		w.expect(0, stoppedAtB)
		w.call("POST", "/rollout/retry", "")
		w.expect(1, stoppedAtB)
		w.setZone("good")
		w.expect(0, "")
		w.setZone("bad")
		w.expect(1, stoppedAtB)
		w.call("POST", "/rollout/skip", `{"nodes": ["b"]}`)
		w.expect(4, "b:skipped")
		w.edit("b", func(n *fakeNode) { n.reverts = false })
		w.call("POST", "/rollout/retry", `{"nodes": ["b"]}`)
		w.expect(1, "")
	})
}

func TestEditDuringRolloutStartsWithOneNodeAgain(t *testing.T) {
	simulate(t, func(w *world) {
		w.setZone("good")
		synctest.Sleep(15 * time.Second) // c and d are on trial
		w.edit("b", func(n *fakeNode) { n.reverts = true })
		w.setZone("bad")
		w.expect(4, stoppedAtB)
	})
}

func TestOfflineNodeCatchesUp(t *testing.T) {
	simulate(t, func(w *world) {
		w.edit("b", func(n *fakeNode) { n.offline = true })
		w.setZone("z")
		w.expect(4, "b:offline")
		w.edit("b", func(n *fakeNode) { n.offline = false })
		w.expect(1, "")
	})
}

func TestBusyVoterWaitsForTheQuorum(t *testing.T) {
	simulate(t, func(w *world) {
		w.edit("b", func(n *fakeNode) { n.votes, n.busy = true, true })
		w.edit("c", func(n *fakeNode) { n.votes = true })
		w.setZone("z")
		synctest.Sleep(time.Minute)
		w.edit("c", func(n *fakeNode) { n.offline = true })
		w.edit("b", func(n *fakeNode) { n.busy = false })
		w.expect(2, "a:pending b:pending c:offline")
		w.edit("c", func(n *fakeNode) { n.offline = false })
		w.expect(3, "")
	})
}

func TestRepeatedOrderWaitsForTheQuorum(t *testing.T) {
	simulate(t, func(w *world) {
		w.edit("b", func(n *fakeNode) { n.votes, n.dropsOrders = true, true })
		w.edit("c", func(n *fakeNode) { n.votes = true })
		w.setZone("z")
		synctest.Sleep(time.Minute)
		w.edit("c", func(n *fakeNode) { n.offline = true })
		w.edit("b", func(n *fakeNode) { n.dropsOrders = false })
		w.expect(2, "a:pending b:pending c:offline")
		w.edit("c", func(n *fakeNode) { n.offline = false })
		w.expect(3, "")
	})
}

func TestLostContactStopsNothing(t *testing.T) {
	simulate(t, func(w *world) {
		w.setZone("z")
		synctest.Sleep(5 * time.Second)
		w.edit("b", func(n *fakeNode) { n.offline, n.old = true, true })
		w.edit("c", func(n *fakeNode) { n.losesContact = true })
		w.expect(6, "b:offline")
		w.edit("b", func(n *fakeNode) { n.offline, n.old = false, false })
		w.expect(0, "")
	})
}

func TestUnknownRevisionIsReportedAndKept(t *testing.T) {
	simulate(t, func(w *world) {
		w.edit("b", func(n *fakeNode) { n.Sources.Revision = "newer than the snapshot" })
		w.failOver()
		w.expect(0, "b:diverged")
		w.setZone("z")
		w.expect(4, "b:diverged")
		w.call("POST", "/rollout/retry", "")
		w.expect(1, "")
	})
}

func TestSecretReachesOnlySelectedNodes(t *testing.T) {
	simulate(t, func(w *world) {
		const proxy = "http://u:hunter2@proxy:1"
		w.call("PATCH", "/profiles/p", `{"selector": {"pools": ["shops"]}, "values": {"http_proxy": "`+proxy+`"}}`)
		listed := string(w.call("GET", "/profiles", ""))
		w.call("PUT", "/profiles/p", strings.Trim(listed, "[]\n"))
		w.expect(0, "")
		assign := &registry.AssignMember{PeerId: new("c"), Assignment: &registry.Assignment{Pool: new("shops")}}
		w.check(w.feature.cfg.Terms.Current().Commit(w.Context(), &registry.Op{Op: &registry.Op_AssignMember{AssignMember: assign}}))
		if w.expect(1, ""); strings.Contains(listed, "hunter2") || w.nodes["c"].values["http_proxy"].Text != proxy {
			w.Errorf("listed %s, delivered %v", listed, w.nodes["c"].values)
		}
	})
}

func TestInvalidRequestsAreRejected(t *testing.T) {
	simulate(t, func(w *world) {
		for request, want := range map[string]string{
			`PUT /profiles/p {"values": {"dir": "/d"}}`:                   "only on the node",
			`PUT /profiles/p {"values": {"http_proxy": "<redacted>"}}`:    "none is stored",
			`PUT /profiles/p {"values": {}, "selector": {"nodes": [""]}}`: "empty",
			`PUT /profiles/P {"values": {}}`:                              "profile name",
			`PUT /profiles/p {}`:                                          "required",
			`PATCH /profiles/p {"values": {"zone": "z"}}`:                 "needs a selector",
			`PATCH /profiles/p {"unset": ["zone"]}`:                       "does not set",
			`POST /rollout/skip {}`:                                       "select the nodes",
			`POST /rollout/skip {"nodes": ["x"]}`:                         "no node is named",
		} {
			r := strings.SplitN(request, " ", 3)
			if _, err := serve(w.feature.Routes(), r[0], profile.ReportPath+r[1], r[2]); !strings.Contains(fmt.Sprint(err), want) {
				w.Errorf("%s: got %v, want %q", request, err, want)
			}
		}
		w.expect(0, "")
	})
}

func TestNodeRejectsHarmfulChanges(t *testing.T) {
	simulate(t, func(w *world) {
		used, err := resource.Parse("cpus:1;ports:[31000-31000]")
		w.check(err)
		reserved := &mesos.Resource{}
		w.check(mesos.UnmarshalJSON([]byte(`{"name": "disk", "type": "SCALAR", "scalar": {"value": 10},
			"reservations": [{"type": "DYNAMIC", "role": "r"}]}`), reserved))
		n := w.nodes["a"]
		n.Agent = func() *state.Agent {
			task := &mesos.Task{State: mesos.TaskState_TASK_RUNNING.Enum(), Resources: append(used.Proto(), reserved)}
			return &state.Agent{Agent: &mesos.AgentInfo{Resources: []*mesos.Resource{reserved}}, Tasks: []*state.Task{{Task: task}}}
		}
		for pair, want := range map[string]string{
			"node_shell=true": "only on the node", "mesh_port=1": "on a voter", "agent_ping_timeout=1s": "a minute",
			"resources=cpus:0.5": "need cpus", "resources=ports:[1-2]": "need ports", "resources=disk:9": "need disk",
			"resources=cpus:1;disk:10": "<nil>",
		} {
			key, text, _ := strings.Cut(pair, "=")
			if err := n.stage(order{Values: profile.Values{key: {Text: text}}}); !strings.Contains(fmt.Sprint(err), want) {
				w.Errorf("%s: got %v, want %q", pair, err, want)
			}
		}
		if n.stage(order{Withdrawn: true}) == nil {
			w.Error("a withdrawn order has removed the node's settings")
		}
	})
}

func TestRestoredAttemptKeepsNewerSettings(t *testing.T) {
	simulate(t, func(w *world) {
		w.edit("b", func(n *fakeNode) { n.busy = true })
		w.setZone("z")
		synctest.Sleep(time.Minute)
		w.edit("b", func(n *fakeNode) { n.busy, n.Sources.Revision = false, "newer than the snapshot" })
		w.expect(0, stoppedAtB)
		w.call("POST", "/rollout/retry", "")
		w.expect(5, "")
	})
}

func TestEditsJoinUnfinishedRolloutAndRollBackTogether(t *testing.T) {
	simulate(t, func(w *world) {
		const waiting = "a:pending c:pending d:pending e:pending"
		w.setZone("good")
		w.expect(5, "")
		w.call("PUT", `/profiles/p?rollout={"waves":[{"percent":20,"manual":true}]}`, `{"values": {"zone": "bad"}}`)
		w.expect(1, waiting)
		w.setZone("worse")
		w.expect(1, waiting)
		w.check(cmp.Or(w.act(waves.Cancel), w.act(waves.Promote)))
		w.expect(0, waiting)
		w.check(w.act(waves.Rollback))
		if w.expect(1, ""); w.act(waves.Rollback) == nil {
			w.Error("a second rollback succeeded")
		}
		w.check(w.act(waves.Pause))
		w.setZone("next")
		w.expect(0, "a:pending b:pending c:pending d:pending e:pending")
		var s problems.Snapshot
		if w.check(w.feature.Observe(w.Context(), &s)); len(s.UnappliedSettings) != 5 {
			w.Errorf("got the problems %v during a pause", s.UnappliedSettings)
		}
		w.call("POST", "/rollout/retry", "")
		w.expect(5, "")
	})
}

func TestUnrelatedEditNeitherPassesNorJamsManualWave(t *testing.T) {
	simulate(t, func(w *world) {
		const waiting = "a:pending c:pending d:pending e:pending"
		w.call("PUT", `/profiles/p?rollout={"waves":[{"percent":20,"manual":true}]}`, `{"values": {"zone": "z"}}`)
		w.expect(1, waiting)
		w.call("PUT", "/profiles/q", `{"selector": {"nodes": ["e"]}, "values": {"gc_delay": "1h"}}`)
		w.expect(0, waiting)
		w.call("PUT", `/profiles/q?rollout={"maxFailures":1}`, `{"selector": {"nodes": ["e"]}, "values": {"gc_delay": "2h"}}`)
		w.expect(0, waiting)
		w.check(w.act(waves.Promote))
		w.expect(4, "")
	})
}

// Virtual time begins at midnight.
func TestLeftoverNodesKeepTheirBudgetAndWindow(t *testing.T) {
	simulate(t, func(w *world) {
		w.edit("b", func(n *fakeNode) { n.reverts = true })
		w.edit("c", func(n *fakeNode) { n.offline = true })
		w.call("PUT", `/profiles/p?rollout={"maxFailures":1,"window":{"start":"00:00","end":"00:03"}}`, `{"values": {"zone": "z"}}`)
		w.expect(4, "b:failed c:offline")
		w.call("PUT", "/profiles/q", `{"selector": {"nodes": ["e"]}, "values": {"gc_delay": "1h"}}`)
		w.edit("c", func(n *fakeNode) { n.offline = false })
		w.expect(1, "b:failed c:pending")
		w.call("POST", "/rollout/retry", `{"nodes": ["c"]}`)
		w.expect(1, "b:failed")
	})
}

func TestRollbackDoesNotUndoEditOfEarlierRelease(t *testing.T) {
	simulate(t, func(w *world) {
		w.setZone("z")
		w.expect(5, "")
		w.check(w.feature.profiles.UpdateRecord(w.Context(), "q", func(p *profile.Profile) { p.Name = "q" }))
		if w.act(waves.Rollback) == nil {
			w.Error("the rollback used an outdated history")
		}
	})
}

func TestAdminStoresTaskPrivileges(t *testing.T) {
	simulate(t, func(w *world) {
		r := httptest.NewRequest("PUT", "/", nil)
		r.SetPathValue("name", "p")
		_, err := w.feature.servePut(r, profile.Profile{Values: map[string]string{
			"privileged_roles": "k", "host_path_volumes": "/only/on/workers", "resources": "",
			"allowed_devices": `{"allowed_devices":[{"device":{"path":"/dev/only-on-workers"},"access":{"read":true}}]}`,
		}})
		w.check(err)
		w.expect(5, "")
		list, err := w.feature.Approvals("b")
		w.check(err)
		if a := list[0]; !a.HasPrivilegedRoles || !a.PrivilegedRoles.Allow("k") {
			w.Errorf("got %+v", a)
		}
	})
}

func TestAdoptedDefaultsReachThePreviousReleaseAndRestartNoOtherNode(t *testing.T) {
	simulate(t, func(w *world) {
		expectDefault := func(name string, want bool) {
			w.edit(name, func(n *fakeNode) {
				if _, got := n.values["oversubscription"]; got != want {
					w.Errorf("%s has %+v", name, n.values)
				}
			})
		}
		w.endTerm()
		w.feature.cfg.AdoptedSettings = func(*registry.State) map[string]string {
			return map[string]string{"oversubscription": "auto"}
		}
		w.edit("b", func(n *fakeNode) { n.outdated = true })
		w.failOver()
		w.expect(1, "")
		expectDefault("b", true)
		expectDefault("c", false)

		w.edit("b", func(n *fakeNode) { n.outdated = false })
		w.failOver()
		w.expect(0, "")
		w.setZone("z")
		w.expect(5, "")
		expectDefault("b", false)
	})
}

func TestNodeThatMissedAFinishedUpgradeGetsSettingsOnlyAfterIt(t *testing.T) {
	simulate(t, func(w *world) {
		w.edit("b", func(n *fakeNode) { n.outdated = true })
		w.check(w.feature.cfg.Terms.Current().Commit(w.Context(), registry.RaiseFormatOp(gate.Current)))
		w.setZone("z")
		w.expect(4, "b:offline")
		w.edit("b", func(n *fakeNode) { n.outdated = false })
		w.expect(1, "")
	})
}

func TestProfileOpensTheAPIOnlyInSecuredCluster(t *testing.T) {
	simulate(t, func(w *world) {
		const open = `{"values": {"api": "0.0.0.0:5050"}}`
		expectError := func(want string) {
			_, err := serve(w.feature.Routes(), "PUT", profile.ProfilesPath+"/p", open)
			if err == nil || !strings.Contains(err.Error(), want) {
				w.Errorf("got %v, want %q", err, want)
			}
		}
		expectError("muster cluster secure")
		w.call("PUT", "/profiles/p", `{"values": {"api": "127.0.0.1:5050"}}`)
		w.check(w.feature.cfg.Terms.Current().Commit(w.Context(), registry.SecureOp()))
		w.call("PUT", "/profiles/p", open)
	})
}
