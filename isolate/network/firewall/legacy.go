package firewall

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"slices"
	"strings"
	"unsafe"

	"golang.org/x/sys/unix"
)

// readLegacy returns a filter table of legacy iptables, whose rules are not visible through nftables. It is
// empty if the table is not in use.
func readLegacy(ctx context.Context, ipv6 bool) (savedTable, error) {
	table := filterTable{legacy: true, ipv6: ipv6}
	if inUse, err := table.isLegacyInUse(); !inUse {
		return savedTable{}, err
	}
	return table.save(ctx)
}

func legacyTool() tool {
	if _, err := exec.LookPath(string(iptablesLegacy)); err != nil {
		return iptables // the command's name before iptables 1.8
	}
	return iptablesLegacy
}

// blockingLegacy finds the blocking chains in a table of legacy iptables.
func blockingLegacy(saved savedTable) (blocking []Chain) {
	for _, h := range []hook{input, forward, output} {
		if saved.dropsByDefault(h) && !saved.hasException(h) {
			c := Chain{family: legacyFamily, table: "filter", name: string(h), hook: h}
			c.docker = h == forward && saved.hasDockerPolicy()
			blocking = append(blocking, c.withTool(saved.reachedFrom(c.name)))
		}
	}
	return blocking
}

// isLegacyInUse reports whether the legacy table exists. Any attempt to read the table would create it.
func (t filterTable) isLegacyInUse() (bool, error) {
	file := "/proc/thread-self/net/ip_tables_names"
	if t.ipv6 {
		file = "/proc/thread-self/net/ip6_tables_names"
	}
	names, err := os.ReadFile(file)
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	return slices.Contains(strings.Fields(string(names)), "filter"), err
}

// hasLegacyChain reports whether the legacy table has one of the user-defined chains. It runs no program.
func (t filterTable) hasLegacyChain(names ...string) (bool, error) {
	if inUse, err := t.isLegacyInUse(); !inUse {
		return false, err
	}
	entries, err := t.readLegacyEntries()
	if errors.Is(err, unix.EAGAIN) { // the table has changed its size, so let the caller inspect it
		return true, nil
	}
	if err != nil {
		return false, fmt.Errorf("read the legacy iptables rules: %w", err)
	}
	return slices.ContainsFunc(names, func(name string) bool { return bytes.Contains(entries, []byte(name+"\x00")) }), nil
}

// readLegacyEntries returns the table in the kernel's format, in which each user-defined chain starts with its name.
// Linux: include/uapi/linux/netfilter_ipv4/ip_tables.h. IPv6 has the same options and headers.
func (t filterTable) readLegacyEntries() ([]byte, error) {
	const (
		getInfo, infoLength, infoSizeOffset          = 64, 84, 80 // IPT_SO_GET_INFO, struct ipt_getinfo
		getEntries, entriesOffset, entriesSizeOffset = 65, 40, 32 // IPT_SO_GET_ENTRIES, struct ipt_get_entries
	)
	family, level := unix.AF_INET, unix.SOL_IP
	if t.ipv6 {
		family, level = unix.AF_INET6, unix.SOL_IPV6
	}
	fd, err := unix.Socket(family, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, 0)
	if errors.Is(err, unix.EAFNOSUPPORT) { // the kernel was booted without IPv6
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	defer unix.Close(fd)
	query := func(option uintptr, buffer []byte) error {
		copy(buffer, "filter")
		length := uint32(len(buffer))
		_, _, errno := unix.Syscall6(unix.SYS_GETSOCKOPT, uintptr(fd), uintptr(level), option,
			uintptr(unsafe.Pointer(&buffer[0])), uintptr(unsafe.Pointer(&length)), 0)
		if errno != 0 {
			return errno
		}
		return nil
	}

	info := make([]byte, infoLength)
	if err := query(getInfo, info); err != nil {
		return nil, err
	}
	size := binary.NativeEndian.Uint32(info[infoSizeOffset:])
	entries := make([]byte, entriesOffset+size)
	binary.NativeEndian.PutUint32(entries[entriesSizeOffset:], size)
	if err := query(getEntries, entries); err != nil {
		return nil, err
	}
	return entries[entriesOffset:], nil
}
