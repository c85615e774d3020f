package rewind

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"muster/consensus"
	"muster/node/feature/featuretest"
	"muster/node/link"
	"muster/node/problems"
	"muster/offers/claim"
	"muster/offers/mesos"
	"muster/offers/protocol"
	"muster/offers/registry"
)

// image is a copy of a voter's disk.
type image struct {
	state *registry.State
	at    consensus.Position
}

// cluster has the voter "cloud" and the worker "shop".
type cluster struct {
	*testing.T
	*Detector
	log     *featuretest.Log
	endTerm func()
	down    link.Sender[*protocol.MasterToAgent] // the master's end of the latest link
	witness Witness

	mu        sync.Mutex
	term      uint64
	at        consensus.Position
	deposed   bool // writes fail
	members   []Member
	shop      Testimony
	queries   int
	forwarded int // registrations that have reached the master

	livenessReads int
}

func inCluster(t *testing.T, test func(*cluster)) {
	synctest.Test(t, func(t *testing.T) {
		c := &cluster{T: t, log: featuretest.NewLog(), endTerm: func() {}, at: consensus.Position{Voters: 1}}
		c.members = []Member{{Peer: "cloud", Name: "cloud", MayVote: true}, {Peer: "shop", Name: "shop", Alive: true}}
		c.log.Before = func(*registry.Op) (err error) {
			c.locked(func() {
				if c.deposed {
					err = errors.New("no quorum")
					return
				}
				c.at.Term, c.at.Index = c.term, c.at.Index+1
			})
			return err
		}
		c.witness.Testify = func(context.Context) (seen Testimony, _ error) {
			c.locked(func() { seen, c.queries = c.shop, c.queries+1 })
			return seen, nil
		}
		defer func() { c.endTerm() }()
		c.restart()
		test(c)
	})
}

func (c *cluster) locked(f func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	f()
}

func (c *cluster) restart() { c.elect("cloud") }

func (c *cluster) elect(peer string) {
	c.endTerm()
	c.locked(func() { c.term++ })
	c.Detector = New(Config{
		Self: peer, Next: master{c}, Log: slog.New(slog.DiscardHandler),
		Applied: func() (at consensus.Position) { c.locked(func() { at = c.at }); return at },
		Members: c.listMembers, IsAlive: c.isAlive, ChangedSince: c.changedSince,
		Query: func(ctx context.Context, _ string, q Query) (Testimony, error) { return c.witness.Answer(ctx, q) },
	})
	_, c.endTerm = featuretest.Terms(c.log).Begin(c.Context(), c.term, c.Detector)
	synctest.Wait()
}

func (c *cluster) listMembers() (all []Member) {
	c.locked(func() { all = c.members })
	return all
}

func (c *cluster) isAlive(peer string) bool {
	c.locked(func() { c.livenessReads++ })
	return slices.ContainsFunc(c.listMembers(), func(m Member) bool { return m.Peer == peer && m.Alive })
}

// changedSince describes a directory in which only the first revision has changed any member.
func (c *cluster) changedSince(since uint64) (peers []string, _ uint64, _ <-chan struct{}) {
	if since == 0 {
		for _, m := range c.listMembers() {
			peers = append(peers, m.Peer)
		}
	}
	return peers, 1, nil
}

func (c *cluster) takeImage() (i image) {
	c.log.Read(func(s *registry.State) { i = image{s.Clone(), c.at} })
	return i
}

func (c *cluster) restore(i image) {
	c.endTerm()
	c.log.State, c.at, c.term = i.state.Clone(), i.at, i.at.Term
	c.restart()
}

func (c *cluster) write(entries int) { c.locked(func() { c.at.Index += uint64(entries) }) }

func (c *cluster) apply(op *registry.Op) {
	c.log.Read(func(s *registry.State) {
		if err := s.Apply(op); err != nil {
			c.Fatal(err)
		}
	})
}

func (c *cluster) beginEpoch(epoch uint64) {
	c.apply(&registry.Op{Op: &registry.Op_Recovery{Recovery: &registry.Recovery{Epoch: &epoch, Mandate: []byte("m")}}})
}

// master accepts every registration.
type master struct{ *cluster }

func (m master) Open(
	_ string, down link.Sender[*protocol.MasterToAgent],
) (uint64, link.Receiver[*protocol.AgentToMaster], error) {
	m.down = down
	return m.term, m, nil
}

func (m master) Receive(*protocol.AgentToMaster) error {
	m.forwarded++
	return m.down.Send(&protocol.MasterToAgent{Message: &protocol.MasterToAgent_Registered{Registered: &protocol.Registered{}}})
}

func (master) Closed(error) {}

// shopLink stores the receipts, as an agent does.
type shopLink struct{ *cluster }

func (s shopLink) Send(m *protocol.MasterToAgent) error {
	if receipt := m.Proofs[claim.ReceiptName]; receipt != nil {
		s.locked(func() { s.shop.Receipt, s.shop.Term = receipt, s.term })
	}
	return nil
}

func (shopLink) Close(error) {}

// register reports whether the shop's registration has reached the master.
func (c *cluster) register() bool {
	before := c.forwarded
	if _, up, err := c.Open("shop", shopLink{c}); err == nil {
		up.Closed(up.Receive(&protocol.AgentToMaster{
			Message: &protocol.AgentToMaster_Register{Register: &protocol.Register{}},
			Proofs:  [][]byte{[]byte("another proof"), c.shop.Receipt},
		}))
	}
	return c.forwarded > before
}

// deploy commits a write, and launches a task on the shop.
func (c *cluster) deploy() {
	c.register()
	c.write(1)
	if err := c.down.Send(&protocol.MasterToAgent{Message: &protocol.MasterToAgent_RunTask{RunTask: &protocol.RunTask{}}}); err != nil {
		c.Fatal(err)
	}
}

// outcome is what the leader has concluded after a minute.
type outcome struct{ recovers, proven, shopAhead bool }

var (
	nothing   = outcome{}
	recovers  = outcome{recovers: true, proven: true, shopAhead: true}
	reported  = outcome{proven: true, shopAhead: true}
	onlyClaim = outcome{shopAhead: true}
)

func (c *cluster) expect(want outcome) {
	c.Helper()
	time.Sleep(time.Minute)
	ctx, cancel := context.WithTimeout(c.Context(), time.Second)
	defer cancel()
	var s problems.Snapshot
	if err := c.Observe(ctx, &s); err != nil {
		c.Fatal(err)
	}
	got := outcome{recovers: errors.Is(c.Detector.Run(ctx), ErrRewound), shopAhead: s.Rewind.Ahead["shop"]}
	c.log.Read(func(s *registry.State) { _, got.proven, _ = FindingIn(s) })
	if got != want {
		c.Errorf("got %+v, want %+v", got, want)
	}
	if awaited := c.AwaitedNodes(); (len(awaited) > 0) != want.proven {
		c.Errorf("new volumes wait for %q, want a wait: %v", awaited, want.proven)
	}
	if behind := c.witness.LeaderBehind(); behind != want.shopAhead {
		c.Errorf("the shop reports that the leader is behind: %v", behind)
	}
}

func TestRestoredVoterIsRecognized(t *testing.T) {
	for name, history := range map[string]func(*cluster, image){
		"in a later term":   func(c *cluster, i image) { c.deploy(); c.restore(i) },
		"in the same term":  func(c *cluster, i image) { c.restart(); c.deploy(); c.restore(i) },
		"in an older term":  func(c *cluster, i image) { c.restart(); c.restart(); c.register(); c.restore(i) },
		"in an older epoch": func(c *cluster, i image) { c.beginEpoch(7); c.restart(); c.register(); c.restore(i) },
		"with its memory":   func(c *cluster, i image) { c.deploy(); c.locked(func() { c.at = i.at }) },
		"after more writes and terms than were lost": func(c *cluster, i image) {
			c.deploy()
			c.restore(i)
			for range 5 {
				c.write(100)
				c.restart()
			}
		},
	} {
		for how, registers := range map[string]bool{"by a registration": true, "by a query": false} {
			t.Run(name+" "+how, func(t *testing.T) {
				inCluster(t, func(c *cluster) {
					c.deploy()
					history(c, c.takeImage())
					if registers && c.register() {
						c.Error("the registration has reached the master")
					}
					c.expect(recovers)
					if _, _, err := c.Open("shop", shopLink{c}); err == nil {
						c.Error("the handshake succeeds, which would stop the shop's own restarts")
					}
				})
			})
		}
	}
}

func TestOrdinaryOperationRaisesNoAlarm(t *testing.T) {
	for name, history := range map[string]func(*cluster){
		"a restart":            (*cluster).restart,
		"another leader":       func(c *cluster) { c.write(3); c.elect("other") },
		"an image of no later": func(c *cluster) { c.restore(c.takeImage()) },
		"a recovery":           func(c *cluster) { i := c.takeImage(); c.deploy(); c.restore(i); c.beginEpoch(7); c.restart() },
		"a long absence": func(c *cluster) {
			for range 2 * maxLeaderships {
				c.restart()
			}
		},
		"an agent without a receipt": func(c *cluster) { c.shop.Receipt = nil; c.restart() },
		"a leader that could not record its leadership": func(c *cluster) {
			c.locked(func() { c.deposed, c.at.Term = true, c.term+1 })
			c.restart()
			c.deploy()
			c.locked(func() { c.deposed = false })
			c.restart()
		},
		"a deposed leader that applies later writes": func(c *cluster) {
			i := c.takeImage()
			c.locked(func() { c.at.Term++ })
			c.deploy()
			c.restore(i) // the successor began at this position
		},
	} {
		t.Run(name, func(t *testing.T) {
			inCluster(t, func(c *cluster) {
				c.deploy()
				history(c)
				c.expect(nothing)
				if !c.register() {
					c.Error("the registration was rejected")
				}
			})
		})
	}
}

func TestVoterThatLedFromItsOwnImageDoesNotAccuseTheQuorum(t *testing.T) {
	for name, test := range map[string]struct {
		issuer string
		voters int // when the receipt was issued
		want   outcome
	}{
		"its image predates the other voters": {"shop", 1, nothing},
		"it has led the other voters":         {"shop", 3, reported},
		"another node has led":                {"other", 1, reported},
	} {
		t.Run(name, func(t *testing.T) {
			inCluster(t, func(c *cluster) {
				before := c.takeImage()
				before.at.Voters = 3
				c.locked(func() { c.at.Voters = test.voters })
				c.elect(test.issuer)
				c.deploy()
				c.restore(before)
				c.expect(test.want)
				if registered := c.register(); registered != (test.want == nothing) {
					c.Errorf("the node has registered: %v", registered)
				}
			})
		})
	}
}

func TestDeposedLeaderIsNotMistakenForARestoredOne(t *testing.T) {
	inCluster(t, func(c *cluster) {
		before := c.takeImage()
		c.restart()
		c.restart()
		c.deploy()
		c.restore(before)
		c.locked(func() { c.deposed = true })
		c.expect(nothing)
	})
}

func TestLeaderOfAnEarlierEpochYieldsToItsReplacement(t *testing.T) {
	for follows, want := range map[string]outcome{"replacement": nothing, "": onlyClaim} {
		inCluster(t, func(c *cluster) {
			before := c.takeImage()
			c.beginEpoch(7)
			c.elect("replacement")
			c.deploy()
			c.shop.Leader, c.shop.Epoch = follows, 7
			c.restore(before)
			c.expect(want)
		})
	}
}

func TestRecoveryIsLeftToAnAdminIfOtherVotersMayHaveTheWrites(t *testing.T) {
	setVoters := func(c *cluster, n int) { c.locked(func() { c.at.Voters = n }) }
	for name, history := range map[string]func(*cluster, image){
		"there are other voters": func(c *cluster, i image) { c.deploy(); c.restore(i); setVoters(c, 3) },
		"voters were added":      func(c *cluster, i image) { setVoters(c, 3); c.deploy(); c.restore(i) },
		"another node has led":   func(c *cluster, i image) { c.elect("other"); c.deploy(); c.restore(i) },
		"voters were added while the shop was idle": func(c *cluster, i image) {
			c.deploy()
			setVoters(c, 3)
			beat := &protocol.MasterToAgent_Heartbeat{Heartbeat: &protocol.Heartbeat{}}
			if err := c.down.Send(&protocol.MasterToAgent{Message: beat}); err != nil {
				c.Fatal(err)
			}
			c.restore(i)
		},
		"two other nodes may vote": func(c *cluster, i image) {
			c.deploy()
			c.restore(i)
			c.locked(func() {
				c.members = append(c.members, Member{Peer: "a", MayVote: true}, Member{Peer: "b", MayVote: true})
			})
		},
	} {
		t.Run(name, func(t *testing.T) {
			inCluster(t, func(c *cluster) {
				history(c, c.takeImage())
				c.expect(reported)
				c.restart()
				c.expect(reported)
			})
		})
	}
}

func TestRecoveryWaitsForAgentsThatMayKnowOtherVoters(t *testing.T) {
	inCluster(t, func(c *cluster) {
		c.apply(&registry.Op{Op: &registry.Op_AdmitAgent{AdmitAgent: &registry.AdmitAgent{
			Agent: &mesos.AgentInfo{Hostname: new("late"), Id: &mesos.AgentID{Value: new("a")}}, PeerId: new("late"),
		}}})
		before := c.takeImage()
		c.deploy()
		c.restore(before)
		ctx, cancel := context.WithTimeout(c.Context(), returnPeriod/2)
		defer cancel()
		if err := c.Detector.Run(ctx); err != nil {
			c.Errorf("got %v while an agent is missing, want no recovery yet", err)
		}
		c.expect(recovers)
	})
}

func TestWorkerCannotInventEvidence(t *testing.T) {
	future := receipt{Term: 99, Index: 99, Issuer: fingerprint("cloud"), Voters: 1}
	for name, forge := range map[string]func(genuine []byte) []byte{
		"without a key":    func([]byte) []byte { return future.sign(nil) },
		"with another key": func([]byte) []byte { return future.sign([]byte("another cluster")) },
		"with a genuine signature": func(genuine []byte) []byte {
			return slices.Concat(future.sign(nil)[:receiptSize-32], genuine[receiptSize-32:])
		},
		"truncated": func(genuine []byte) []byte { return genuine[:receiptSize-1] },
		"too long":  func(genuine []byte) []byte { return bytes.Repeat(genuine, 2) },
	} {
		t.Run(name, func(t *testing.T) {
			inCluster(t, func(c *cluster) {
				c.deploy()
				c.locked(func() { c.shop = Testimony{Epoch: 1 << 40, Term: 1 << 60, Receipt: forge(c.shop.Receipt)} })
				c.restart()
				writes := c.at.Index
				c.expect(onlyClaim)
				if c.at.Index != writes {
					c.Error("the claim has changed the replicated state")
				}
				if !c.register() {
					c.Error("the registration has not reached the guard, which judges its claims")
				}
			})
		})
	}
}

func TestOnlyVoterWaitsBrieflyForItsAgents(t *testing.T) {
	for name, test := range map[string]func(*cluster){
		"until they register": func(c *cluster) { c.register() },
		"for a limited time":  func(*cluster) { time.Sleep(returnPeriod) },
		"unlike three voters": func(c *cluster) { c.locked(func() { c.at.Voters = 3 }) },
	} {
		t.Run(name, func(t *testing.T) {
			inCluster(t, func(c *cluster) {
				c.locked(func() { c.members = nil })
				c.apply(&registry.Op{Op: &registry.Op_AdmitAgent{AdmitAgent: &registry.AdmitAgent{
					Agent: &mesos.AgentInfo{Hostname: new("shop"), Id: &mesos.AgentID{Value: new("a")}}, PeerId: new("shop"),
				}}})
				c.restart()
				if got := c.AwaitedNodes(); !slices.Equal(got, []string{"shop"}) {
					c.Errorf("got %q, want the shop", got)
				}
				test(c)
				if got := c.AwaitedNodes(); len(got) > 0 {
					c.Errorf("got %q, want no node", got)
				}
			})
		})
	}
}

func TestNodeWithoutAnAgentIsQueriedOnce(t *testing.T) {
	inCluster(t, func(c *cluster) {
		time.Sleep(time.Hour)
		c.locked(func() {
			if c.queries != 1 {
				c.Errorf("got %d queries, want 1", c.queries)
			}
		})
	})
}

func TestClosedLinkCausesNoScanOfAllNodes(t *testing.T) {
	inCluster(t, func(c *cluster) {
		synctest.Sleep(time.Minute)
		c.locked(func() { c.livenessReads = 0 })
		c.register()
		synctest.Sleep(time.Minute)
		c.locked(func() {
			if c.livenessReads != 1 {
				t.Errorf("the leader checked %d nodes, want only the one whose link has closed", c.livenessReads)
			}
		})
	})
}

func TestFormerVoterCannotForgeReceiptsOnceTheCAIsReplaced(t *testing.T) {
	for replaced, want := range map[bool]outcome{false: recovers, true: nothing} {
		inCluster(t, func(c *cluster) {
			c.apply(&registry.Op{Op: &registry.Op_InitCluster{InitCluster: &registry.InitCluster{
				ClusterId: new("cluster"), CaKey: []byte("old key"),
			}}})
			key := c.Detector.term.Load().receiptKey()
			if replaced {
				c.replaceCA()
			}
			forged := receipt{Term: 99, Issuer: fingerprint("cloud"), Voters: 1}.sign(key)
			c.locked(func() { c.shop.Receipt = forged })
			c.expect(want)
		})
	}
}

func TestRestoredVoterIsRecognizedAfterTheCAWasReplaced(t *testing.T) {
	inCluster(t, func(c *cluster) {
		c.apply(&registry.Op{Op: &registry.Op_InitCluster{InitCluster: &registry.InitCluster{ClusterId: new("cluster")}}})
		c.deploy()
		c.replaceCA()
		before := c.takeImage()
		c.deploy()
		c.restore(before)
		c.expect(recovers)
	})
}

func (c *cluster) replaceCA() {
	number, text := new(uint64(1)), []byte("new")
	rotation := &registry.Rotation{Number: number, CaCertificate: text, CaKey: text, Handover: text}
	c.apply(&registry.Op{Op: &registry.Op_BeginRotation{BeginRotation: &registry.BeginRotation{Rotation: rotation}}})
	c.apply(&registry.Op{Op: &registry.Op_IssueAnew{IssueAnew: &registry.IssueAnew{Number: number}}})
	retire := &registry.RetireAuthority{Number: number, Retirement: text}
	c.apply(&registry.Op{Op: &registry.Op_RetireAuthority{RetireAuthority: retire}})
	c.write(3)
}
