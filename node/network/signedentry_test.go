package network

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"muster/node/netmap"
	"muster/node/network/ipam"
	"muster/node/network/replica"
	"muster/offers/registry"
	"muster/p2p/identity"
	"muster/p2p/tunnel"
)

func (c *testCluster) newCA() (identity.CA, *identity.Identity) {
	dir := c.TempDir()
	created, initErr := identity.Init(dir, identity.InitConfig{Name: "voter"})
	id, err := identity.Load(dir)
	if err := errors.Join(initErr, err); err != nil {
		c.Fatal(err)
	}
	return identity.CA{CACertificate: created.CACertificate, CAKey: created.CAKey}, id
}

// joinServer gives the cluster a CA, and adds a node with a partial map that trusts it.
func (c *testCluster) joinServer() (*Follower, identity.CA) {
	ca, id := c.newCA()
	c.commit(&registry.Op{Op: &registry.Op_InitCluster{InitCluster: &registry.InitCluster{
		ClusterId: new("c"), CaCertificate: ca.CACertificate, CaKey: ca.CAKey,
	}}})
	server, _ := c.joinPartial("server", func(cfg *FollowerConfig) {
		cfg.VerifyEntry, cfg.Epoch = id.VerifyMapEntry, func() uint64 { return 0 }
		cfg.IsRemoved = func(identity.PeerID) bool { return false }
	})
	return server, ca
}

// present signs an entry, and presents it as the node "peer".
func (c *testCluster) present(to *Follower, sign func(any) ([]byte, error), e signedEntry) (added bool, _ error) {
	signed, err := sign(e)
	if err != nil {
		c.Fatal(err)
	}
	err = to.AcceptEntry(c.Context(), "peer", signed)
	return mapOf(to).Nodes["peer"] != nil, err
}

func unknownPeer() signedEntry {
	return signedEntry{Node: "peer", Key: make([]byte, 32), Blocks: []netip.Prefix{netip.MustParsePrefix("10.200.200.0/24")}}
}

func TestOfflineWorkerAcceptsSignedEntry(t *testing.T) {
	runCluster(t, func(c *testCluster) {
		server, _ := c.joinServer()
		partial, _ := c.joinPartial("partial")
		clients := []*netmap.Map{mapOf(c.join("whole")), mapOf(partial)}
		c.resign()
		c.settle()
		for _, m := range clients {
			err := server.AcceptEntry(c.Context(), m.Self, m.SignedEntry)
			n := mapOf(server).Nodes[m.Self]
			if err != nil || n == nil || !slices.Equal(n.Key, m.Local().Key) || n.Address() != m.Local().Address() {
				c.Fatalf("%s has the entry %+v, error %v", m.Self, n, err)
			}
		}
		c.elect(clients[0])
		if c.settle(); mapOf(server).Nodes["whole"].Site == "" {
			c.Error("the leader's entry has not replaced the signed one")
		}
		if mapOf(partial) != clients[1] {
			c.Error("the failover has changed a worker's map")
		}
	})
}

func TestInvalidSignedEntryAddsNoNode(t *testing.T) {
	type attempt struct {
		signedEntry
		sign   func(any) ([]byte, error)
		ca     identity.CA
		server *netmap.Node
	}
	for name, change := range map[string]func(*testCluster, *attempt){
		"another CA":      func(c *testCluster, a *attempt) { other, _ := c.newCA(); a.sign = other.SignMapEntry },
		"another purpose": func(_ *testCluster, a *attempt) { a.sign = a.ca.SignRelease },
		"another node":    func(_ *testCluster, a *attempt) { a.Node = "other" },
		"another epoch":   func(_ *testCluster, a *attempt) { a.Epoch++ },
		"no blocks":       func(_ *testCluster, a *attempt) { a.Blocks = nil },
		"block in use":    func(_ *testCluster, a *attempt) { a.Blocks = a.server.Blocks },
		"key in use":      func(_ *testCluster, a *attempt) { a.Key = a.server.Key },
		"leader denies":   func(c *testCluster, _ *attempt) { c.elect(&netmap.Map{}) },
	} {
		runCluster(t, func(c *testCluster) {
			server, ca := c.joinServer()
			a := attempt{unknownPeer(), ca.SignMapEntry, ca, mapOf(server).Local()}
			c.resign()
			change(c, &a)
			c.settle()
			if added, err := c.present(server, a.sign, a.signedEntry); added {
				c.Errorf("%s: the node was added, error %v", name, err)
			}
		})
	}
}

func TestLeaderRemovesPresentedNodeThatIsNoMember(t *testing.T) {
	for _, laterKeys := range []int{0, maxKeys} {
		runCluster(t, func(c *testCluster) {
			server, ca := c.joinServer()
			c.resign()
			c.settle()
			if added, err := c.present(server, ca.SignMapEntry, unknownPeer()); !added {
				c.Fatalf("the node was not added, error %v", err)
			}
			for i := range laterKeys {
				server.demand.add(time.Now().Add(keyLifetime), []netmap.Key{netmap.NameKey(fmt.Sprint(i))})
			}
			c.elect(&netmap.Map{})
			if c.settle(); mapOf(server).Nodes["peer"] != nil {
				c.Errorf("with %d later keys, the node stays in the map", laterKeys)
			}
		})
	}
}

func TestNewCASignsTheEntriesAgain(t *testing.T) {
	runCluster(t, func(c *testCluster) {
		worker, _ := c.joinServer()
		ca, id := c.newCA()
		r := &registry.Rotation{Number: new(uint64(1)), CaCertificate: ca.CACertificate, CaKey: ca.CAKey, Handover: []byte("x")}
		c.commit(&registry.Op{Op: &registry.Op_BeginRotation{BeginRotation: &registry.BeginRotation{Rotation: r}}})
		c.commit(&registry.Op{Op: &registry.Op_IssueAnew{IssueAnew: &registry.IssueAnew{Number: r.Number}}})
		c.settle()
		if err := id.VerifyMapEntry(mapOf(worker).SignedEntry, new(signedEntry)); err != nil {
			c.Error(err)
		}
	})
}

// Every release closes a tunnel stream that carries a larger frame.
func TestLargestSignedEntryFitsInAPacket(t *testing.T) {
	runCluster(t, func(c *testCluster) {
		c.joinServer()
		_, id := c.newCA()
		blocks := slices.Repeat([]netip.Prefix{netip.MustParsePrefix("100.100.100.0/24")}, ipam.MaxBlocks)
		node, encodeErr := json.Marshal(netmap.Node{Key: make([]byte, 32), Blocks: blocks})
		signed, err := new(entrySigner).sign(c.leader.cluster, netmap.NodeID(id.Peer), node)
		if err := errors.Join(encodeErr, err); err != nil || len(signed) == 0 || len(signed) > tunnel.MaxPacket {
			c.Errorf("got %d bytes, error %v", len(signed), err)
		}
	})
}

// joinServerWithPresentedPeer returns an offline server that has accepted unknownPeer.
func (c *testCluster) joinServerWithPresentedPeer() (*Follower, identity.CA) {
	server, ca := c.joinServer()
	c.resign()
	c.settle()
	if added, err := c.present(server, ca.SignMapEntry, unknownPeer()); !added {
		c.Fatalf("the node was not added, error %v", err)
	}
	return server, ca
}

func TestConflictingPresentedEntryIsRejected(t *testing.T) {
	runCluster(t, func(c *testCluster) {
		server, ca := c.joinServerWithPresentedPeer()
		e := unknownPeer()
		e.Node, e.Key[0] = "other", 1
		signed, err := ca.SignMapEntry(e)
		if err != nil {
			c.Fatal(err)
		}
		if err := server.AcceptEntry(c.Context(), e.Node, signed); err == nil || mapOf(server).Nodes[e.Node] != nil {
			c.Errorf("two nodes share a block, error %v", err)
		}
	})
}

func TestPresentedNodeIsRevocableAfterRestart(t *testing.T) {
	for _, reason := range []string{"denied", "removed", "new epoch"} {
		runCluster(t, func(c *testCluster) {
			server, _ := c.joinServerWithPresentedPeer()
			dir := c.TempDir()
			if err := save(dir, mapOf(server), nil); err != nil {
				c.Fatal(err)
			}
			saved, _ := LoadLocalMap(dir, "server", quiet).Map()
			var event atomic.Value
			restarted, _ := c.follow(saved, true, func(cfg *FollowerConfig) {
				cfg.IsRemoved = func(identity.PeerID) bool { return event.Load() == "removed" }
				cfg.Epoch = func() uint64 {
					if event.Load() == "new epoch" {
						return 1
					}
					return 0
				}
				cfg.Lookup = func(_ context.Context, keys []netmap.Key) (replica.Entries, error) {
					if event.Load() != "denied" {
						return nil, errNoSource
					}
					return replica.Part{replica.ScopeEntry(&netmap.Scope{Keys: keys})}.Entries(), nil
				}
			})
			if c.settle(); mapOf(restarted).Nodes["peer"] == nil {
				c.Fatal("the restart has dropped the node")
			}
			event.Store(reason)
			ctx, cancel := context.WithTimeout(c.Context(), time.Minute)
			defer cancel()
			if err := restarted.await(ctx, func(m *netmap.Map) bool { return m.Nodes["peer"] == nil }); err != nil {
				c.Errorf("%s: the node stays in the map: %v", reason, err)
			}
		})
	}
}
