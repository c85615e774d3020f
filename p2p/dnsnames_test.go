package p2p_test

import (
	"fmt"
	"net"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"muster/p2p"
	"muster/p2p/directory"
	"muster/p2p/p2ptest"
)

func TestBootstrapIsDialedWhileOnlyWorkersAreConnected(t *testing.T) {
	var moved *p2ptest.Host
	address := []string{addressOf(9).String() + ":5055"}
	inFleet(t, 5, func(i int, cfg *p2p.Config) {
		if cfg.Bootstrap = append(cfg.Bootstrap, address...); moved != nil {
			cfg.Listen, cfg.Transport = address, moved.Transport
			forgetPeers(t, cfg.Dir)
		}
	}, func(t *testing.T, f fleet) {
		for i := range voters {
			f.Stop(i)
		}
		if elapse(time.Minute); !f.connected(3, 4) {
			t.Fatal("the workers are not connected to each other")
		}
		moved = f.machine(9)
		f.Start(0)
		if elapse(30 * time.Second); !f.connected(3, 0) {
			t.Error("the worker has not found the voter")
		}
	})
}

// forgetPeers keeps a restarted node from dialing the others, as a NAT would.
func forgetPeers(t *testing.T, dir string) {
	if err := directory.SavePeers(dir, nil); err != nil {
		t.Error(err)
	}
}

func TestMovedVoterIsFoundByItsSavedName(t *testing.T) {
	free, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	name := fmt.Sprint("localhost:", free.Addr().(*net.TCPAddr).Port)
	c := p2ptest.New(t, 2, func(cfg *p2p.Config) {
		if filepath.Base(cfg.Dir) == "0" {
			cfg.DNSNames = []string{name}
		}
	})
	c.Lead(0, 1, 0)
	p2ptest.Eventually(t, c.Mesh(1), func() bool {
		return c.Mesh(1).Directory().Leader() != "" && slices.Contains(c.Mesh(1).Token().Addresses, name)
	})
	c.Stop(0)
	c.Stop(1)
	c.Add() // a worker without any peer would also find the voter by searching
	forgetPeers(t, c.Dir(0))
	free.Close()
	voter, worker := run(t, p2p.Config{Dir: c.Dir(0), Listen: []string{free.Addr().String()}, NoQUIC: true}), c.Start(1)
	p2ptest.Eventually(t, worker, func() bool { return worker.ConnectionType(voter.ID()) != "" })
}
