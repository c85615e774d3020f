package cluster_test

import (
	"errors"
	"net/netip"
	"testing"

	"muster/isolate/network/cluster"
)

func TestExceptionOpensOnePortOfARestrictedTask(t *testing.T) {
	a, b := newPair(t)
	proxy, other := a.container("proxy"), a.container("other")
	b.container("db").serve(":81")
	task := b.hostTask("task")
	task.serve(machineAddress + ":80")
	task.serve(machineAddress + ":81")
	open := []cluster.Exception{
		{Protocol: "tcp", Number: 80, Source: ip("10.213.1.2")},
		{Protocol: "tcp", Number: 81},
	}
	b.spec.Restrictions = []cluster.Restriction{
		{Address: ip("10.213.2.2"), Exceptions: open},
		{Address: b.spec.Address, Ports: ports(80), Container: "task", Exceptions: open},
	}
	b.apply()
	for at, name := range map[string]string{"10.213.2.2": "db", "10.213.2.1": "task"} {
		proxy.expectOver("tcp", at+":80", name+" to 10.213.1.2")
		proxy.expectOver("udp", at+":80", dropped)
		other.expectOver("tcp", at+":80", dropped)
		other.expectOver("tcp", at+":81", name+" to 10.213.1.3")
	}
}

func TestRestrictionFindsTheAddressOfItsContainer(t *testing.T) {
	a, b := newPair(t)
	web, other := a.container("web"), a.container("other")
	b.container("db")
	b.spec.Restrictions = []cluster.Restriction{
		{Address: b.spec.Address, Container: "db", Sources: []netip.Addr{ip("10.213.1.2")}},
	}
	b.apply()
	web.expectOver("tcp", "10.213.2.2:80", "db to 10.213.1.2")
	other.expectOver("tcp", "10.213.2.2:80", dropped)
}

func TestRestrictionCoversContainerThatStartsLater(t *testing.T) {
	a, b := newPair(t)
	web, other := a.container("web"), a.container("other")
	b.hostTask("first")
	b.spec.Restrictions = []cluster.Restriction{
		{Address: b.spec.Address, Container: "db", Sources: []netip.Addr{ip("10.213.1.2")}},
	}
	b.apply()
	b.hostTask("db").serve(machineAddress + ":81")
	web.expectOver("tcp", "10.213.2.1:81", "db to 10.213.1.2")
	other.expectOver("tcp", "10.213.2.1:81", dropped)
}

func TestApplyReportsStaleRulesOnlyInTheClusterNetwork(t *testing.T) {
	a, _ := newPair(t)
	invalid := a.spec
	invalid.Blocks = nil
	for _, want := range []bool{true, false} {
		a.do(func() error {
			if err := a.Apply(invalid); err == nil || errors.Is(err, cluster.ErrStaleRules) != want {
				t.Errorf("got %v, want an error with ErrStaleRules=%v", err, want)
			}
			return a.Apply(cluster.Spec{})
		})
	}
}
