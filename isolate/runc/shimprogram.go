package runc

import (
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"strings"
	"sync"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"

	"muster/isolate/runc/state"
)

// program holds the shim's binary in a sealed memfd, and the pool of starter processes that run the binary.
// libcontainer requires a binary that containers cannot modify. Without the sealed memfd, it would copy the binary at
// every container start.
type program struct {
	file   *os.File
	source io.ReaderAt // nil means this process's own binary

	loadMu sync.Mutex
	loaded bool // the memfd has been filled and sealed

	stopMu sync.Mutex // held while idle starters exit, so that close also waits for those that the timer is stopping

	mu        sync.Mutex
	idle      []*starter
	idleTimer *time.Timer       // stops idle starter processes; nil while there are none
	busy      map[state.Dir]int // PIDs of starters that are starting a container or acting as its shim
}

// newProgram creates an empty memfd that will later hold the shim's binary. If source is nil, this process's own binary
// is used. It fails if the machine forbids executable memfds.
func newProgram(source io.ReaderAt) (*program, error) {
	const mfdExec = 0x10 // MFD_EXEC, since Linux 6.3; older kernels reject it
	fd, err := unix.MemfdCreate(state.Name, unix.MFD_CLOEXEC|unix.MFD_ALLOW_SEALING|mfdExec)
	if errors.Is(err, unix.EINVAL) {
		fd, err = unix.MemfdCreate(state.Name, unix.MFD_CLOEXEC|unix.MFD_ALLOW_SEALING)
	}
	if err != nil {
		return nil, fmt.Errorf("create in-memory file: %w", err)
	}
	return &program{file: os.NewFile(uintptr(fd), state.Name), source: source, busy: map[state.Dir]int{}}, nil
}

// load copies the binary into the memfd and seals it, unless that has already been done. It is not called until the
// shim is first needed, which saves time and memory in a daemon that starts no containers. A failed call can be
// repeated.
func (p *program) load() error {
	p.loadMu.Lock()
	defer p.loadMu.Unlock()
	if p.loaded {
		return nil
	}
	source := p.source
	if source == nil {
		self, err := os.Open("/proc/self/exe")
		if err != nil {
			return err
		}
		defer self.Close()
		source = self
	}
	if _, err := io.Copy(io.NewOffsetWriter(p.file, 0), io.NewSectionReader(source, 0, math.MaxInt64)); err != nil {
		return err
	}
	collapseToHugePages(p.file)
	// Make the shim executable for everyone, because a container's first process runs as the task's user.
	if err := p.file.Chmod(0o555); err != nil {
		return err
	}
	if err := seal(p.file); err != nil {
		return fmt.Errorf("seal: %w", err)
	}
	p.loaded = true
	return nil
}

// collapseToHugePages tries to back a memfd with huge pages. Executing the file then takes a few page faults instead of
// a hundred, and unmapping it is faster too. A failure only costs performance. The call works unless the kernel's huge
// page setting is "deny". Linux: mm/khugepaged.c, madvise_collapse.
func collapseToHugePages(f *os.File) {
	const huge, collapse = 2 << 20, 25 // MADV_COLLAPSE, since Linux 6.1
	info, err := f.Stat()
	if err != nil {
		return
	}
	size := (uintptr(info.Size()) + huge - 1) / huge * huge
	// Reserve one extra huge page of address space, so that the file can be mapped at a huge page boundary.
	room, err := unix.MmapPtr(-1, 0, nil, size+huge, unix.PROT_NONE, unix.MAP_PRIVATE|unix.MAP_ANONYMOUS)
	if err != nil {
		return
	}
	defer func() { _ = unix.MunmapPtr(room, size+huge) }() // cannot fail for our own mapping
	at := unsafe.Add(room, -uintptr(room)%huge)
	if _, err := unix.MmapPtr(int(f.Fd()), 0, at, size, unix.PROT_READ, unix.MAP_SHARED|unix.MAP_FIXED); err == nil {
		_ = unix.Madvise(unsafe.Slice((*byte)(at), size), collapse) // EINVAL on kernels that are older or lack huge pages
	}
}

// maxSealAttempts is how many times sealing the memfd is attempted while some of its pages are pinned.
const maxSealAttempts = 100

// seal makes a memfd immutable. The kernel waits about 100 ms for pinned pages and then fails with EBUSY. Memory
// scanners (DAMON, compaction) pin pages briefly, so seal retries.
// Linux: mm/memfd.c, memfd_wait_for_pins.
func seal(f *os.File) error {
	const seals = unix.F_SEAL_SEAL | unix.F_SEAL_SHRINK | unix.F_SEAL_GROW | unix.F_SEAL_WRITE
	for tries := 1; ; tries++ {
		_, err := unix.FcntlInt(f.Fd(), unix.F_ADD_SEALS, seals)
		if !errors.Is(err, unix.EBUSY) || tries == maxSealAttempts {
			return err
		}
	}
}

// lastLogLine returns the last line of the log that all shims share. That log holds only failures of the shims
// themselves. A shim reports the failure of a container directly to the driver.
func lastLogLine(dir state.Dir) string {
	f, err := os.Open(dir.Log())
	if err != nil {
		return err.Error()
	}
	defer f.Close()
	var tail [2048]byte
	if info, err := f.Stat(); err == nil && info.Size() > int64(len(tail)) {
		if _, err := f.Seek(-int64(len(tail)), io.SeekEnd); err != nil {
			return err.Error()
		}
	}
	n, err := io.ReadFull(f, tail[:])
	if n == 0 {
		return fmt.Sprintf("with no output (%v)", err)
	}
	lines := strings.Split(strings.TrimSpace(string(tail[:n])), "\n")
	return lines[len(lines)-1]
}
