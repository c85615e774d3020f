package ports

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"syscall"

	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"
)

// Listening returns the listening TCP ports in this process's network namespace, grouped by the cgroup that created the
// socket. The map key is the cgroup's inode number in the v2 hierarchy. Each list of ports is sorted and has no
// duplicates. Listening needs only one netlink request per address family, regardless of the number of containers.
func Listening() (map[uint64][]uint16, error) {
	out := map[uint64][]uint16{}
	for _, family := range []uint8{unix.AF_INET, unix.AF_INET6} {
		messages, err := dump(family, Listener)
		if err != nil {
			return nil, fmt.Errorf("list listening sockets: %w", err)
		}
		for _, m := range messages {
			cgroup, port, err := parseDiagMessage(m)
			if err != nil {
				return nil, fmt.Errorf("list listening sockets: %w", err)
			}
			if !slices.Contains(out[cgroup], port) {
				out[cgroup] = append(out[cgroup], port)
			}
		}
	}
	for _, ports := range out {
		slices.Sort(ports)
	}
	return out, nil
}

// Constants from Linux's linux/inet_diag.h.
const (
	sockDiagByFamily = 20
	requestSize      = 56
	withTCPInfo      = 2 // the extension bit of INET_DIAG_INFO
	responseSize     = 72
	attrCgroup       = 21 // INET_DIAG_CGROUP_ID, since Linux 5.8
)

// request is a struct inet_diag_req_v2.
type request [requestSize]byte

func (r *request) Len() int          { return requestSize }
func (r *request) Serialize() []byte { return r[:] }

func dump(family uint8, states States) ([][]byte, error) {
	var body request
	body[0], body[1], body[2] = family, unix.IPPROTO_TCP, withTCPInfo
	binary.NativeEndian.PutUint32(body[4:], uint32(states))
	r := nl.NewNetlinkRequest(sockDiagByFamily, unix.NLM_F_DUMP)
	r.AddData(&body)
	return r.Execute(unix.NETLINK_SOCK_DIAG, 0)
}

var errShort = errors.New("the kernel's response is too short")

// parseDiagMessage parses an inet_diag_msg and its cgroup attribute.
func parseDiagMessage(m []byte) (cgroup uint64, port uint16, err error) {
	if len(m) < responseSize {
		return 0, 0, errShort
	}
	port = binary.BigEndian.Uint16(m[4:])
	attributes, err := nl.ParseRouteAttr(m[responseSize:])
	if err != nil {
		return 0, 0, err
	}
	for _, a := range attributes {
		if a.Attr.Type == attrCgroup && len(a.Value) == 8 {
			return binary.NativeEndian.Uint64(a.Value), port, nil
		}
	}
	return 0, 0, errors.New("the kernel does not report the cgroups of sockets (requires Linux 5.8 or later)")
}

// CgroupIDs returns the inodes of the cgroup at dir and its descendants. The list is empty if the cgroup no longer
// exists.
func CgroupIDs(dir string) ([]uint64, error) {
	var out []uint64
	err := filepath.WalkDir(dir, func(_ string, d fs.DirEntry, err error) error {
		if errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		if err != nil || !d.IsDir() {
			return err
		}
		info, err := d.Info()
		if errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		if err != nil {
			return err
		}
		out = append(out, info.Sys().(*syscall.Stat_t).Ino)
		return nil
	})
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return nil, fmt.Errorf("cgroup: %w", err)
	}
	return out, nil
}
