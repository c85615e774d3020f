package agentguard

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"muster/node/feature"
	"muster/offers/mesos"
	"muster/offers/protocol"
	"muster/offers/registry"
)

func TestReadmittedWorkerWaitsForAdminOnlyIfSnapshotLackedKey(t *testing.T) {
	for _, c := range []struct{ snapshotHasKey, joinsWithToken, accepted bool }{
		{false, false, true}, {true, false, false}, {false, true, false},
	} {
		simulate(t, c.snapshotHasKey, func(w *world) {
			w.commit(&registry.Op{Op: &registry.Op_Recovery{Recovery: &registry.Recovery{
				Epoch: new(uint64(7)), Mandate: []byte("signed"),
			}}})
			w.commit(registry.SecureOp())
			n := &testNode{w: w, name: "late"}
			w.nodes[n.name] = n
			member := &registry.AdmitMember{PeerId: &n.name, Role: new(registry.RoleWorker)}
			if c.joinsWithToken {
				hash := make([]byte, 32)
				member.TokenId = new(registry.TokenID(hash))
				w.commit(&registry.Op{Op: &registry.Op_AddToken{AddToken: &registry.AddToken{Token: &registry.Token{
					Id: member.TokenId, SecretHash: hash, Role: member.Role,
				}}}})
			}
			w.commit(&registry.Op{Op: &registry.Op_AdmitMember{AdmitMember: member}})
			r := n.registration()
			if c.accepted {
				n.expectNoHandshake()
				n.accept()
			}
			if got := n.register(r); (got != nil) != c.accepted {
				w.Errorf("%+v: the master got %v", c, got)
			}
			r.Agent.Resources = []*mesos.Resource{reservedDisk("db")}
			if got := n.register(r); len(got.GetAgent().GetResources()) > 0 {
				w.Errorf("%+v: a second registration needed no proofs", c)
			}
		})
	}
}

func (n *testNode) expectHeld(r *protocol.Register) {
	n.w.Helper()
	_, up, err := n.w.guard.Open(n.name, n)
	n.w.check(err)
	err = up.Receive(&protocol.AgentToMaster{Message: &protocol.AgentToMaster_Register{Register: r}})
	if up.Closed(err); !errors.Is(err, errNotAccepted) || !n.w.guard.AwaitsAcceptance(n.name) {
		n.w.Errorf("got %v, want the registration to wait for an admin", err)
	}
	n.expectNoHandshake()
}

// expectNoHandshake checks that the agent stays offline, and therefore restarts its tasks.
func (n *testNode) expectNoHandshake() {
	n.w.Helper()
	if _, _, err := n.w.guard.Open(n.name, n); !errors.Is(err, errNotAccepted) || !n.w.guard.AwaitsAcceptance(n.name) {
		n.w.Errorf("got %v, want the handshake to fail", err)
	}
}

func TestUnprovenWorkWaitsForAdminAfterRestoreOrLateReturn(t *testing.T) {
	for _, late := range []bool{false, true} {
		simulate(t, false, func(w *world) {
			a, idle := w.worker("a"), w.worker("idle")
			task, hidden := a.launch("web", nil), idle.launch("hidden", nil)
			if late {
				w.guard.BeginConversion()
			}
			if w.commit(registry.SecureOp()); late {
				time.Sleep(acceptPeriod)
				w.failOver()
				a.expectNoHandshake()
				w.commit(&registry.Op{Op: &registry.Op_MarkAgentGone{MarkAgentGone: &registry.MarkAgentGone{
					AgentId: idle.registration().Agent.Id, Time: new(int64(1)),
				}}})
			} else {
				a.expectHeld(a.registration(task))
			}
			a.accept()
			if a.expectTasks(1, task); w.guard.AwaitsAcceptance("a") {
				w.Error("the accepted node is still reported")
			}
			if idle.register(&protocol.Register{Agent: idle.registration().Agent}) == nil {
				w.Error("a node that is gone or has no work cannot register")
			}
			idle.expectTasks(0, hidden)
		})
	}
}

func TestWorkerCannotExhaustVolumeGenerations(t *testing.T) {
	simulate(t, true, func(w *world) {
		a := w.worker("a")
		r := a.registration()
		r.Volumes = []*protocol.VolumeHistory{{Generation: new(uint64(3))}, {Generation: new(uint64(1<<53 - 1))}}
		if got := a.register(r).Volumes; len(got) != 1 {
			w.Errorf("the master got %v", got)
		}
	})
}

func TestAcceptedWorkSurvivesRestoreOfEarlierSnapshot(t *testing.T) {
	simulate(t, true, func(w *world) {
		a := w.worker("a")
		awaitRosters()
		table := w.guard.term.Load().table
		snapshot, _, err := table.Get("a" + rosterSuffix)
		w.check(err)
		r := a.registration(a.launch("db", nil))
		r.Agent.Resources, a.proofs = []*mesos.Resource{reservedDisk("db")}, nil
		a.accept()
		a.register(r)
		a.command(&protocol.MasterToAgent{Message: &protocol.MasterToAgent_Registered{
			Registered: &protocol.Registered{AgentId: r.Agent.Id},
		}})
		awaitRosters()
		w.check(table.Update(w.Context(), func(tx *feature.Tx[record]) error {
			tx.Delete("a")
			tx.Put("a"+rosterSuffix, snapshot)
			return nil
		}))
		w.failOver()
		if got := a.register(r); len(got.Tasks) != 1 || len(got.Agent.Resources) != 1 {
			w.Errorf("the master got %v", got)
		}
	})
}

func TestOlderGrantsExpireAfterConversion(t *testing.T) {
	simulate(t, false, func(w *world) {
		a := w.worker("a")
		w.guard.BeginConversion()
		w.commit(registry.SecureOp())
		for _, want := range []bool{true, false} {
			if a.expectTasks(0); w.guard.Placement(w.Context(), "a").AllowsOlderGrants != want {
				w.Errorf("want AllowsOlderGrants to be %v", want)
			}
			time.Sleep(acceptPeriod)
		}
	})
}

func TestFirstHandshakeFailsAfterRestoreOfSnapshotWithoutKey(t *testing.T) {
	simulate(t, false, func(w *world) {
		a := w.worker("a")
		task := a.launch("web", nil)
		w.commit(&registry.Op{Op: &registry.Op_Recovery{Recovery: &registry.Recovery{
			Epoch: new(uint64(7)), Mandate: []byte("signed"),
		}}})
		w.commit(registry.SecureOp())
		a.expectNoHandshake()
		w.failOver()
		a.expectNoHandshake()
		a.accept()
		a.expectTasks(1, task)
	})
}

func TestRemovedMemberIsDeletedWithinTerm(t *testing.T) {
	simulate(t, true, func(w *world) {
		for _, n := range []*testNode{w.worker("kept"), w.worker("removed")} {
			n.launch("task-"+n.name, nil)
			w.guard.term.Load().markRosterStale(n.name)
		}
		time.Sleep(2 * rosterInterval)
		w.commit(&registry.Op{Op: &registry.Op_RemoveMember{RemoveMember: &registry.RemoveMember{PeerId: new("removed")}}})
		synctest.Sleep(2 * rosterInterval)
		term := w.guard.term.Load()
		records, err := term.table.List()
		w.check(err)
		for peer, want := range map[string]bool{"kept": true, "removed": false} {
			_, pinned := records[peer]
			_, roster := records[peer+rosterSuffix]
			if ledger := term.ledgers[peer] != nil; pinned != want || roster != want || ledger != want {
				w.Errorf("%s: record %v, roster %v, ledger %v; want %v", peer, pinned, roster, ledger, want)
			}
		}
	})
}
