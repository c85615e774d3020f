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

// Listening returns the ports that are listened on by cgroup, an inode of the unified
// hierarchy, in this process's network namespace; ascending, each once. A socket
// belongs to the cgroup that made it. One question to the kernel for each family,
// whatever runs.
func Listening() (map[uint64][]uint16, error) {
	out := map[uint64][]uint16{}
	for _, family := range []uint8{unix.AF_INET, unix.AF_INET6} {
		messages, err := dump(family)
		if err != nil {
			return nil, fmt.Errorf("list listening sockets: %w", err)
		}
		for _, m := range messages {
			cgroup, port, err := read(m)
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

// Linux's linux/inet_diag.h.
const (
	sockDiagByFamily = 20
	requestSize      = 56
	stateListen      = 10
	responseSize     = 72
	attrCgroup       = 21 // INET_DIAG_CGROUP_ID, since Linux 5.8
)

// request is inet_diag_req_v2 for all listening TCP sockets.
type request [requestSize]byte

func (r *request) Len() int          { return requestSize }
func (r *request) Serialize() []byte { return r[:] }

func dump(family uint8) ([][]byte, error) {
	var body request
	body[0], body[1] = family, unix.IPPROTO_TCP
	binary.NativeEndian.PutUint32(body[4:], 1<<stateListen)
	r := nl.NewNetlinkRequest(sockDiagByFamily, unix.NLM_F_DUMP)
	r.AddData(&body)
	return r.Execute(unix.NETLINK_SOCK_DIAG, 0)
}

var errShort = errors.New("the kernel's answer is too short")

// read reads inet_diag_msg and the attribute that tells the cgroup.
func read(m []byte) (cgroup uint64, port uint16, err error) {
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
	return 0, 0, errors.New("it does not tell cgroups of sockets: Linux 5.8 does")
}

// Cgroups are the inodes of a cgroup and those below it. One that has gone has none.
func Cgroups(dir string) ([]uint64, error) {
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
