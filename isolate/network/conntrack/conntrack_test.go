package conntrack

import (
	"errors"
	"maps"
	"net/netip"
	"runtime"
	"testing"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"muster/isolate/isolatetest"
)

// create adds n translated flows to the kernel's table, and to flows.
func create(t *testing.T, flows map[Flow]bool, protocol uint8, n uint16) {
	direction := func(from, to netip.AddrPort) netlink.IPTuple {
		return netlink.IPTuple{
			Protocol: protocol, SrcIP: from.Addr().AsSlice(), SrcPort: from.Port(), DstIP: to.Addr().AsSlice(), DstPort: to.Port(),
		}
	}
	for i := range n {
		f := Flow{
			Protocol: protocol, Client: netip.AddrPortFrom(netip.MustParseAddr("127.0.0.1"), 1000+i),
			Destination: netip.MustParseAddrPort("127.0.0.2:53"), Server: netip.MustParseAddrPort("127.0.0.3:5353"),
		}
		flows[f] = true
		if err := netlink.ConntrackCreate(netlink.ConntrackTable, unix.AF_INET, &netlink.ConntrackFlow{
			FamilyType: unix.AF_INET, TimeOut: 600,
			Forward: direction(f.Client, f.Destination), Reverse: direction(f.Server, f.Client),
		}); err != nil {
			t.Fatal(err)
		}
	}
}

func list(t *testing.T, protocol uint8) map[Flow]bool {
	flows := map[Flow]bool{}
	if err := Each(protocol, func(f Flow) { flows[f] = true }); err != nil {
		t.Fatal(err)
	}
	return flows
}

func TestDeleteRemovesOnlyMatchingFlowsOfTheProtocol(t *testing.T) {
	if isolatetest.RerunInNetworkNamespace(t) {
		return
	}
	want := map[Flow]bool{}
	create(t, want, unix.IPPROTO_TCP, 400)
	create(t, want, unix.IPPROTO_UDP, 400)
	even := func(f Flow) bool { return f.Client.Port()%2 == 0 }
	if err := Delete(unix.IPPROTO_UDP, even); err != nil {
		t.Fatal(err)
	}
	maps.DeleteFunc(want, func(f Flow, _ bool) bool { return f.Protocol == unix.IPPROTO_UDP && even(f) })
	if got := list(t, AnyProtocol); !maps.Equal(got, want) {
		t.Errorf("%d flows remain, which differ from the expected %d", len(got), len(want))
	}
}

func TestDeleteIgnoresAFlowThatHasJustExpired(t *testing.T) {
	if isolatetest.RerunInNetworkNamespace(t) {
		return
	}
	create(t, map[Flow]bool{}, unix.IPPROTO_UDP, 1)
	flushed := false
	err := Delete(AnyProtocol, func(Flow) bool {
		flushed = netlink.ConntrackTableFlush(netlink.ConntrackTable) == nil
		return true
	})
	if err != nil || !flushed {
		t.Errorf("got %v; flushed: %v", err, flushed)
	}
}

func TestDeleteReportsErrors(t *testing.T) {
	if isolatetest.RerunInNetworkNamespace(t) {
		return
	}
	create(t, map[Flow]bool{}, unix.IPPROTO_UDP, 1)
	runtime.LockOSThread() // the thread loses its capabilities, and exits with the test
	dropCapabilities := func(Flow) bool {
		var none [2]unix.CapUserData
		return unix.Capset(&unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3}, &none[0]) == nil
	}
	for _, failing := range []string{"deletion", "listing"} {
		if err := Delete(AnyProtocol, dropCapabilities); !errors.Is(err, unix.EPERM) {
			t.Errorf("a forbidden %s returned %v", failing, err)
		}
	}
}

func TestKernelOmitsTheFlowsOfOtherProtocols(t *testing.T) {
	if isolatetest.RerunInNetworkNamespace(t) {
		return
	}
	const flows = 1000
	create(t, map[Flow]bool{}, unix.IPPROTO_TCP, flows)
	if n := testing.AllocsPerRun(1, func() { list(t, unix.IPPROTO_UDP) }); n >= flows {
		t.Errorf("listing no UDP flows next to %d TCP flows takes %v allocations", flows, n)
	}
}

func FuzzDecodedFlowHasAClient(f *testing.F) {
	f.Add([]byte{})
	f.Add([]byte{16, 0, 1, 128, 12, 0, 1, 128, 8, 0, 1, 0, 127, 0, 0, 1})
	f.Fuzz(func(t *testing.T, attributes []byte) {
		if flow, err := decodeFlow(attributes); err == nil && !flow.Client.IsValid() {
			t.Errorf("accepted %+v", flow)
		}
	})
}
