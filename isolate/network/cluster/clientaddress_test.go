package cluster_test

import (
	"os"
	"testing"

	"muster/isolate/network/cluster"
)

func TestOnlyLocalTasksSeeTheClientAddress(t *testing.T) {
	withAndWithoutBridgeNetfilter(t, func(t *testing.T, a, b *node) {
		local := a.container("local")
		b.container("remote")
		task := a.hostTask("task")
		task.serve(":81")
		task.serve(machineAddress + ":82")
		a.router.serve(":80")
		a.spec.Restrictions = []cluster.Restriction{{Address: ip("10.213.1.2")}}
		a.apply()
		a.do(func() error { return os.WriteFile("/proc/sys/net/ipv4/conf/all/rp_filter", []byte("1"), 0) })
		forwarder := a.place
		forwarder.client = "203.0.113.200"
		for to, want := range map[string]string{
			"10.213.1.2:80":  "local to 203.0.113.200",
			"10.213.1.1:81":  "task to 203.0.113.200",
			"10.213.1.1:82":  "task to 203.0.113.200",
			"10.213.2.2:80":  "remote to 10.213.1.1",
			"192.168.1.1:80": "router to " + machineAddress,
		} {
			forwarder.expect(to, want)
		}
		a.subnetContainer("private")
		lease := a.leases["private"]
		forwarder.expect(lease.Address.Addr().String()+":80", "private to "+lease.Address.Masked().Addr().Next().String())

		// The same socket options do not get a task past a restriction, or change a container's address.
		task.client, local.client = "10.213.1.2", "203.0.113.200"
		task.expect("10.213.1.2:80", dropped)
		a.container("neighbor")
		local.expect("10.213.1.3:80", "neighbor to 10.213.1.2")
	})
}
