package steer

import (
	"errors"
	"fmt"
	"net/netip"
	"os"

	"github.com/cilium/ebpf"
	"github.com/cilium/ebpf/asm"
	"github.com/cilium/ebpf/link"
	"golang.org/x/sys/unix"
)

const maxSockets = 256

// Port steers one IPv4 port in the network namespace of the process.
type Port struct {
	sockets *ebpf.Map // by key
	link    link.Link
}

type key struct {
	Address  [4]byte
	Protocol uint32
}

// Open returns a Port that steers no address yet.
func Open(port uint16) (*Port, error) {
	sockets, err := ebpf.NewMap(&ebpf.MapSpec{Type: ebpf.SockHash, KeySize: 8, ValueSize: 8, MaxEntries: maxSockets})
	if err != nil {
		return nil, fmt.Errorf("create a socket map: %w", err)
	}
	attached, err := attach(instructions(port, sockets))
	if err != nil {
		return nil, errors.Join(fmt.Errorf("attach a socket lookup program: %w", err), sockets.Close())
	}
	return &Port{sockets, attached}, nil
}

func attach(code asm.Instructions) (link.Link, error) {
	program, err := ebpf.NewProgram(&ebpf.ProgramSpec{
		Name: "muster_steer", Type: ebpf.SkLookup, AttachType: ebpf.AttachSkLookup, Instructions: code,
	})
	if err != nil {
		return nil, err
	}
	defer program.Close()
	namespace, err := os.Open("/proc/thread-self/ns/net")
	if err != nil {
		return nil, err
	}
	defer namespace.Close()
	return link.AttachNetNs(int(namespace.Fd()), program)
}

// instructions returns a program that selects the socket in the map, and otherwise lets the kernel choose.
func instructions(port uint16, sockets *ebpf.Map) asm.Instructions {
	// Linux: include/uapi/linux/bpf.h, struct bpf_sk_lookup and SK_PASS. The address is 0 for IPv6.
	const protocol, localAddress, localPort, pass = 12, 40, 60, 1
	const lookup, socket = asm.R6, asm.R7
	return asm.Instructions{
		asm.Mov.Reg(lookup, asm.R1),
		asm.LoadMem(asm.R2, lookup, localPort, asm.Word),
		asm.JNE.Imm(asm.R2, int32(port), "done"),

		asm.LoadMem(asm.R2, lookup, localAddress, asm.Word),
		asm.StoreMem(asm.RFP, -8, asm.R2, asm.Word),
		asm.LoadMem(asm.R2, lookup, protocol, asm.Word),
		asm.StoreMem(asm.RFP, -4, asm.R2, asm.Word),
		asm.LoadMapPtr(asm.R1, sockets.FD()),
		asm.Mov.Reg(asm.R2, asm.RFP),
		asm.Add.Imm(asm.R2, -8),
		asm.FnMapLookupElem.Call(),
		asm.JEq.Imm(asm.R0, 0, "done"),

		asm.Mov.Reg(socket, asm.R0),
		asm.Mov.Reg(asm.R1, lookup),
		asm.Mov.Reg(asm.R2, socket),
		asm.Mov.Imm(asm.R3, 0),
		asm.FnSkAssign.Call(),
		asm.Mov.Reg(asm.R1, socket),
		asm.FnSkRelease.Call(),

		asm.Mov.Imm(asm.R0, pass).WithSymbol("done"),
		asm.Return(),
	}
}

// Add steers an address to a TCP listener or a bound UDP socket, until that socket is closed.
func (p *Port) Add(address netip.Addr, fd int) error {
	protocol, err := unix.GetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_PROTOCOL)
	if err == nil {
		err = p.sockets.Put(key{address.As4(), uint32(protocol)}, uint64(fd))
	}
	if err != nil {
		return fmt.Errorf("steer %s: %w", address, err)
	}
	return nil
}

// Close stops steering.
func (p *Port) Close() error { return errors.Join(p.link.Close(), p.sockets.Close()) }
