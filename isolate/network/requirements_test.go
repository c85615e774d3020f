package network

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"muster/isolate/isolatetest"
	"muster/isolate/network/netns"
	"muster/isolate/network/nft"
)

func TestProbeAcceptsThisKernel(t *testing.T) {
	isolatetest.NeedRoot(t)
	if faults, err := Probe(true); len(faults) > 0 || err != nil {
		t.Errorf("got %v, %v", faults, err)
	}
}

// The kernel responds to something that does not exist as it does to something that was not built.
func TestUnknownKernelFeatureIsAFault(t *testing.T) {
	isolatetest.NeedRoot(t)
	for name, try := range map[string]func() error{
		"DEVICE": func() error {
			return netlink.LinkAdd(&netlink.GenericLink{Name: "probe0", LinkType: "absent"})
		},
		"FAMILY":     tryFilter(nftables.TableFamily(unix.NFPROTO_NUMPROTO), nft.Accept),
		"EXPRESSION": tryFilter(nftables.TableFamilyBridge, nft.Rule{&expr.Masq{}}), // exists only for IP
	} {
		faults, err := kernelOption{name: name}.classify(netns.Temporary(try))
		if err != nil || len(faults) != 1 || !strings.HasSuffix(faults[0].Cause, "CONFIG_"+name) {
			t.Errorf("%s: got %v, %v", name, faults, err)
		}
	}
}

func TestOverloadIsNoFault(t *testing.T) {
	for _, cause := range []error{os.ErrDeadlineExceeded, unix.ENOMEM, unix.ENOBUFS, unix.EAGAIN, unix.EMFILE, unix.EINTR} {
		if faults, err := kernelOptions[0].classify(fmt.Errorf("netlink: %w", cause)); len(faults) > 0 || err == nil {
			t.Errorf("%v: got %v, %v, want only an error", cause, faults, err)
		}
	}
}
