package priority

import (
	"fmt"
	"os"

	"github.com/cilium/ebpf"
	"github.com/cilium/ebpf/asm"
	"github.com/cilium/ebpf/link"
	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"

	"muster/isolate/network/nft"
)

// LowerCgroup lowers the priority of the packets that the sockets of a v2 cgroup send. That is enough in the host's
// network, but the priority does not survive a veth pair.
func LowerCgroup(dir string) error {
	// Linux: include/uapi/linux/bpf.h, struct __sk_buff; include/uapi/linux/pkt_sched.h, TC_PRIO_BULK.
	const priorityOffset, bulk, pass = 32, 2, 1
	cgroup, err := os.Open(dir)
	if err != nil {
		return err
	}
	defer cgroup.Close()
	program, err := ebpf.NewProgram(&ebpf.ProgramSpec{
		Name: "muster_bulk", Type: ebpf.CGroupSKB, AttachType: ebpf.AttachCGroupInetEgress,
		Instructions: asm.Instructions{
			asm.Mov.Imm(asm.R2, bulk),
			asm.StoreMem(asm.R1, priorityOffset, asm.R2, asm.Word),
			asm.Mov.Imm(asm.R0, pass),
			asm.Return(),
		},
	})
	if err != nil {
		return fmt.Errorf("load the packet priority program: %w", err)
	}
	defer program.Close()
	// Unlike a link, this attachment outlives the process.
	err = link.RawAttachProgram(link.RawAttachProgramOptions{
		Target: int(cgroup.Fd()), Program: program, Attach: ebpf.AttachCGroupInetEgress, Flags: unix.BPF_F_ALLOW_MULTI,
	})
	if err != nil {
		return fmt.Errorf("attach the packet priority program to %s: %w", dir, err)
	}
	return nil
}

// LowerNamespace marks the IPv4 packets that leave the calling thread's network namespace with IPTOS_THROUGHPUT. The
// host derives the priority from that mark when it forwards them, whether or not it translates their addresses. It would
// treat the lower-effort code points of RFC 8622 and RFC 3662 as ordinary traffic.
// Linux: net/ipv4/ip_forward.c, ip_forward; net/ipv4/route.c, ip_tos2prio.
func LowerNamespace() error {
	const register, throughput, ecnMask, checksumOffset = unix.NFT_REG32_00, 0x08, 0x03, 10
	mark := nft.Rule{ // the checksum is updated for whole 16-bit words
		&expr.Payload{DestRegister: register, Base: expr.PayloadBaseNetworkHeader, Len: 2},
		&expr.Bitwise{
			SourceRegister: register, DestRegister: register,
			Len: 2, Mask: []byte{0xff, ecnMask}, Xor: []byte{0, throughput},
		},
		&expr.Payload{
			OperationType: expr.PayloadWrite, SourceRegister: register, Base: expr.PayloadBaseNetworkHeader, Len: 2,
			CsumType: expr.CsumTypeInet, CsumOffset: checksumOffset,
		},
	}
	tx := nft.Table{Family: nftables.TableFamilyIPv4, Name: "muster-revocable"}.Rewrite()
	tx.AddChain(nft.Filter("mark_bulk", nftables.ChainHookPostrouting, nft.PriorityFilter, mark))
	return tx.Commit()
}
