//go:build amd64 || arm64 || riscv64 || loong64

package seccomp

import (
	"encoding/binary"
	"slices"

	"golang.org/x/sys/unix"
)

// Available reports whether there is a filter for this architecture.
const Available = true

// Offsets in struct seccomp_data. firstArg is the low half of the argument, which comes first because all supported
// architectures are little-endian.
const (
	numberAt = 0
	archAt   = 4
	firstArg = 16
)

// Return values of the filter.
const (
	allow  = unix.SECCOMP_RET_ALLOW
	deny   = unix.SECCOMP_RET_ERRNO | uint32(unix.EPERM)
	absent = unix.SECCOMP_RET_ERRNO | uint32(unix.ENOSYS)
)

// namespaces is the set of clone flags that create a namespace.
const namespaces = unix.CLONE_NEWNS | unix.CLONE_NEWUTS | unix.CLONE_NEWIPC | unix.CLONE_NEWUSER |
	unix.CLONE_NEWPID | unix.CLONE_NEWNET | unix.CLONE_NEWCGROUP

// lastKnown is the number of the newest system call that was reviewed for the allow list. Newer system calls return
// ENOSYS, so that programs fall back to older calls.
const lastKnown = 471

// Filter returns the built-in filter in the kernel's format: an array of struct sock_filter.
func Filter() []byte { return encode(program()) }

// WithQuotaProtection prepends rules to filter that stop a container from changing the project ID of its files, which
// would let it evade its disk quota.
func WithQuotaProtection(filter []byte) []byte {
	return append(encode(denyAttributeChanges()), filter...)
}

func encode(code []unix.SockFilter) []byte {
	out := make([]byte, 0, 8*len(code))
	for _, i := range code {
		out = binary.NativeEndian.AppendUint16(out, i.Code)
		out = append(out, i.Jt, i.Jf)
		out = binary.NativeEndian.AppendUint32(out, i.K)
	}
	return out
}

func program() []unix.SockFilter {
	p := []unix.SockFilter{
		load(archAt),
		jump(unix.BPF_JEQ, architecture, 1, 0),
		answer(absent), // return ENOSYS to programs of any other architecture
		load(numberAt),
		jump(unix.BPF_JGT, lastKnown, 0, 1), // this also catches the x32 calls on amd64
		answer(absent),
	}
	// clone3 passes its flags in memory, which a filter cannot read. ENOSYS makes programs fall back to clone.
	p = append(p, jump(unix.BPF_JEQ, unix.SYS_CLONE3, 0, 1), answer(absent))
	p = append(p, jump(unix.BPF_JEQ, unix.SYS_CLONE, 0, 4),
		load(firstArg), jump(unix.BPF_JSET, namespaces, 0, 1), answer(deny), answer(allow))
	// Deny AF_ALG sockets. Bugs in this kernel crypto API have let any user write to read-only files (CVE-2026-31431).
	// In a container without an image, that would include the host's files.
	p = append(p, jump(unix.BPF_JEQ, unix.SYS_SOCKET, 0, 5),
		load(firstArg), jump(unix.BPF_JEQ, unix.AF_VSOCK, 1, 0), jump(unix.BPF_JEQ, unix.AF_ALG, 0,
			1), answer(deny), answer(allow))
	p = append(p, personality()...)
	return append(p, search(ranges())...)
}

// denyAttributeChanges returns filter code that keeps a container from setting file attributes, such as the quota
// project ID. It also denies setting any attribute flag: one flag controls project inheritance, and the filter cannot
// see which flags a call sets. The code covers 32-bit programs too, because a profile may allow them. All other system
// calls fall through to the code that follows.
func denyAttributeChanges() []unix.SockFilter {
	const ioctl32, setFlags32 = 54, 0x40046602                 // system call and ioctl numbers on i386 and ARM
	const setAttributes, fileSetattr = 0x401c5820, uint32(469) // FS_IOC_FSSETXATTR, and the newer equivalent system call
	return []unix.SockFilter{
		load(archAt), jump(unix.BPF_JEQ, architecture, 0, 2),
		load(numberAt), jump(unix.BPF_JEQ, unix.SYS_IOCTL, 3, 2),
		load(numberAt), jump(unix.BPF_JEQ, ioctl32, 1, 0),
		jump(unix.BPF_JEQ, fileSetattr, 4, 5),
		load(firstArg + 8), jump(unix.BPF_JEQ, setAttributes, 2, 0), jump(unix.BPF_JEQ, unix.FS_IOC_SETFLAGS, 1, 0),
		jump(unix.BPF_JEQ, setFlags32, 0, 1),
		answer(deny),
	}
}

// personality returns filter code that restricts personality(2). A process may query its personality, or select plain
// Linux with optional 32-bit addresses or a 2.6 version number. Flags that weaken the memory layout are denied.
func personality() []unix.SockFilter {
	const addr32, uname26, ask = 0x8, 0x20000, 0xffffffff
	good := []uint32{0, addr32, uname26, addr32 | uname26, ask}
	body := []unix.SockFilter{load(firstArg)}
	for i, value := range good {
		body = append(body, jump(unix.BPF_JEQ, value, uint8(len(good)-i), 0))
	}
	body = append(body, answer(deny), answer(allow))
	return append([]unix.SockFilter{jump(unix.BPF_JEQ, unix.SYS_PERSONALITY, 0, uint8(len(body)))}, body...)
}

// span is an inclusive range of allowed system call numbers.
type span struct{ first, last uint32 }

func ranges() []span {
	numbers := slices.Concat(common, native)
	slices.Sort(numbers)
	var all []span
	for _, n := range numbers {
		if k := len(all) - 1; k >= 0 && n <= all[k].last+1 {
			all[k].last = n
			continue
		}
		all = append(all, span{n, n})
	}
	return all
}

// search returns code that looks for the system call number in spans by binary search.
func search(spans []span) []unix.SockFilter {
	if len(spans) == 1 {
		return []unix.SockFilter{
			jump(unix.BPF_JGE, spans[0].first, 0, 2),
			jump(unix.BPF_JGT, spans[0].last, 1, 0),
			answer(allow),
			answer(deny),
		}
	}
	half := len(spans) / 2
	low, high := search(spans[:half]), search(spans[half:])
	// A conditional jump can skip at most 255 instructions, so use an unconditional one.
	p := []unix.SockFilter{
		jump(unix.BPF_JGE, spans[half].first, 0, 1),
		{Code: unix.BPF_JMP | unix.BPF_JA, K: uint32(len(low))},
	}
	return append(append(p, low...), high...)
}

func load(offset uint32) unix.SockFilter {
	return unix.SockFilter{Code: unix.BPF_LD | unix.BPF_W | unix.BPF_ABS, K: offset}
}

func jump(test uint16, value uint32, yes, no uint8) unix.SockFilter {
	return unix.SockFilter{Code: unix.BPF_JMP | test | unix.BPF_K, Jt: yes, Jf: no, K: value}
}

func answer(value uint32) unix.SockFilter {
	return unix.SockFilter{Code: unix.BPF_RET | unix.BPF_K, K: value}
}
