package state

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sys/unix"

	"muster/isolate/lib/durable"
)

// Name is argv[0] of a shim and of a container's setup process. A binary that can be started under this name must call
// shim.Main first.
const Name = "muster-shim"

// Version is the format version of the files that drivers and shims write. A driver must be able to stop the shims of
// older releases and, after a downgrade, of newer releases. To keep that possible, fields are only ever added, and
// readers ignore unknown fields. Data that an older reader would misinterpret must go into a new file.
const Version = 1

// Task holds everything that a shim needs to run a container. It is fully resolved: the shim looks up no users, reads
// no configuration and knows nothing about Mesos.
type Task struct {
	Version int `json:",omitempty"` // format version; 0 in older files, which also have version 1

	ID       string   // container ID
	Cgroup   string   // path below each hierarchy's root, such as /muster/<id> or /muster/<parent>/<id>
	Home     string   // the cgroup that all containers share
	Parent   *Parent  // nil for a top-level container
	Debug    bool     // joins all namespaces and limits of Parent
	Path     string   // executable, or "" for none; looked up in Env's PATH if it has no slash
	Args     []string // full argument vector, including argv[0]
	Env      []string
	Dir      string // working directory inside the container
	UID, GID int
	Groups   []int
	Users    uint32 `json:",omitempty"` // first host ID of the user namespace's range; 0 means no user namespace
	Hostname string // "" means the host's name
	Stop     int    `json:",omitempty"` // stop signal; 0 means SIGTERM
	Docker   bool   `json:",omitempty"` // provide what Docker images expect: access to /proc/1, and /.dockerenv
	First    bool   `json:",omitempty"` // run the command as PID 1, without an init process
	Reaper   bool   `json:",omitempty"` // with Debug, run the command under a process that kills and reaps its descendants
	Netns    string // path of the network namespace to join; "" shares the host's

	Sysctls  map[string]string `json:",omitempty"` // kernel parameters to set in the container's own namespaces
	Networks []byte            // networks that Netns is attached to, encoded by the driver

	Sandbox string   // host path of the sandbox
	Outer   string   // top-level sandbox that contains Sandbox; tasks can create symlinks in it; may be ""
	Root    *Root    // the image; if nil, the root is built from Mounts and Links
	Stage   string   // empty directory at which the shim builds the container's root
	Mounts  []Mount  // host directories, mounted in this order
	Links   []Link   // symbolic links
	Masked  []string // absolute paths to hide inside the container
	Hidden  []string // host directories that no volume may expose
	Shown   []Mount  // mounts that stay visible although they are below a masked path
	Inside  []Mount  // volumes relative to the sandbox, mounted before the sandbox itself
	Files   []Mount  // single files placed in the root, following symlinks within it
	Shared  *Mount   `json:",omitempty"` // see isolate.Mounter
	Last    []Mount  // volumes mounted after everything else; their targets cannot escape the root
	Stdout  string   // path of the file that stdout is appended to; likewise Stderr
	Stderr  string

	PipeOutput bool `json:",omitempty"` // write to Stdout and Stderr through pipes even without an image

	Terminal  *TerminalSize // if set, stdin, stdout and stderr are a terminal of this size
	Streams   bool          // stdin, stdout and stderr are pipes that clients can attach to
	OpenStdin bool          `json:",omitempty"` // without Terminal and Streams, stdin is an idle pipe

	Entrypoint []string `json:",omitzero"`  // the start of Args; nil if it is unknown
	Hold       bool     `json:",omitempty"` // leave the command to a session; see session.InitMode

	// These fields are stored only for isolate.Status.
	Boot     string `json:",omitempty"`
	InitStep bool   `json:",omitempty"`

	Limits  Limits
	Rights  Privileges
	Seccomp bool // install Rights.Filter

	AppArmor string `json:",omitempty"` // name of a loaded AppArmor profile; "" for none

	Private Private `json:"-"`
}

// NeedsStarter reports whether the starter process must stay on as the container's shim. That is the case if clients
// can attach to the container, if it shares a PID namespace, or if its command runs as PID 1, whose exit status only
// its parent can read.
func (t *Task) NeedsStarter() bool {
	return t.First || t.Terminal != nil || t.Streams || t.Debug || t.Rights.ParentPIDs || t.Rights.HostPIDs
}

// UserRange is the number of user and group IDs in a container's user namespace.
const UserRange = 1 << 16

// Root is an overlay file system made of image layers.
type Root struct {
	Layers   []string // directories, uppermost first
	Scratch  string   // private directory for writes, emptied by the shim; "" makes the root read-only
	ReadOnly bool     // only mounts below the root can be written
	Writable []string `json:",omitempty"` // directories that stay writable despite ReadOnly

	Persistent bool `json:",omitempty"` // the shim keeps the content of Scratch
}

// TerminalSize is the size of a terminal.
type TerminalSize struct{ Rows, Columns uint16 }

// Parent identifies the enclosing container of a nested container.
type Parent struct {
	ID string
	StartRecord
}

// Mount is a bind mount of a host directory. If the mount is read-only, it also includes all mounts below the source
// directory.
type Mount struct {
	Source string
	Image  *Root  `json:",omitempty"` // if set, this image is mounted instead of Source
	Target string // absolute path inside the container; created if it does not exist
	Write  bool   // mount read-write instead of read-only
	Whole  bool   // include the mounts below Source even though Write is set

	// These fields apply only to volumes; see isolate.Volume.
	Within string  `json:",omitempty"`
	Secret bool    `json:",omitempty"`
	Memory *string `json:",omitempty"`

	Init      bool `json:",omitempty"` // initialize Source if it is an empty directory
	CopyImage bool `json:",omitempty"` // with Init, copy the image's directory at Target
	CoverLink bool `json:",omitempty"` // if Target is a symbolic link, mount on the link instead of following it
}

// needsIDMapping reports whether a mount must be ID-mapped in a user namespace. That is the case if the host or other
// containers also use its files, and must see the same owner IDs.
func (m *Mount) needsIDMapping() bool { return m.Image == nil && m.Memory == nil && !m.Secret }

// Link is a symbolic link inside the container.
type Link struct{ Path, To string }

// Limits holds a container's cgroup settings. A zero value keeps the kernel's default.
type Limits struct {
	CPUShares uint64 // CPU weight in cgroup v1 units: 1024 is one CPU
	CPUQuota  int64  // microseconds per 100 ms
	CPUIdle   bool   // run only on CPU time that other containers leave idle
	Batch     bool   `json:",omitempty"` // the container is in BatchCgroup
	Lent      bool   `json:",omitempty"` // the container uses revocable CPUs or memory, so it is OOM-killed first
	Memory    int64  // hard limit in bytes
	MemorySet int64  // soft limit in bytes; usage above it is reclaimed first
	NoSwap    bool   // disable swap; set only if the kernel can limit it
	Pids      int64
	CPUs      string // CPUs to run on, such as "0,1,8"; "" inherits the parent cgroup's
	Mems      string // NUMA nodes to allocate memory from, in the same format as CPUs

	Overcommitted bool `json:",omitempty"` // the container is OOM-killed after the revocable ones, and before the others
}

// StartRecord is the record of a container whose command is about to run.
type StartRecord struct {
	PID       int    // host PID of the container's first process
	StartTime uint64 // start time of the first process in clock ticks, to detect PID reuse
	Cgroups   map[string]string
	At        time.Time
}

// ProcessStartTime returns the start time of the container's first process. The time is computed relative to the
// current wall clock, so it stays correct if the clock has been adjusted since the start.
func (s *StartRecord) ProcessStartTime() time.Time {
	const tick = time.Second / 100 // unit of StartTime on every kernel
	var up unix.Timespec
	if s.StartTime == 0 || unix.ClockGettime(unix.CLOCK_BOOTTIME, &up) != nil {
		return s.At
	}
	return time.Now().Add(time.Duration(s.StartTime)*tick - time.Duration(up.Nano()))
}

// ExitRecord is the record of how a container exited.
type ExitRecord struct {
	Code    int
	Signal  int
	OOM     bool
	PeakMem uint64
	Failed  string // why the command could not be started, if it never ran
	Lost    string // why the exit status is unknown; "" if it is known
	At      time.Time
}

// Report is a starter's reply to the driver.
type Report struct {
	Started *StartRecord `json:",omitempty"`
	Failed  string       `json:",omitempty"`
}

// Dir is a container's directory.
type Dir string

func (d Dir) path(name string) string { return filepath.Join(string(d), name) }

// Log returns the path of the shims' log. All containers share one file, because shims rarely log anything.
func (d Dir) Log() string { return filepath.Join(filepath.Dir(string(d)), ".shims.log") }

// Exists reports whether a driver has begun to start the container.
func (d Dir) Exists() bool {
	_, err := os.Lstat(d.path("task.json"))
	return err == nil
}

// WriteTask writes task.json. From then on, the container counts as existing.
func (d Dir) WriteTask(t *Task) error {
	if err := os.MkdirAll(string(d), 0o700); err != nil {
		return err
	}
	t.Version = Version
	body, err := json.Marshal(t)
	if err != nil {
		return fmt.Errorf("encode task.json: %w", err)
	}
	return durable.SwapWithCopy(d.path("task.json"), body, 0o600)
}

// WriteQuota records a CPU quota that replaces the one in task.json.
func (d Dir) WriteQuota(quota int64) error { return write(d.path("quota.json"), quota, durable.Swap) }

// ReadTask reads task.json, and applies the quota from the last WriteQuota.
func (d Dir) ReadTask() (*Task, error) {
	t, err := read[Task](d, "task.json")
	if err != nil {
		return nil, err
	}
	quota, err := readOptional[int64](d, "quota.json")
	if quota != nil {
		t.Limits.CPUQuota = *quota
	}
	return t, err
}

// WriteStart records that the command is about to run.
func (d Dir) WriteStart(s *StartRecord) error {
	return write(d.path("start.json"), s, durable.SwapWithCopy)
}

// ReadStart reads start.json. It returns nil if the command never ran. It also returns nil if the file is truncated,
// which can happen only after a machine crash.
func (d Dir) ReadStart() (*StartRecord, error) {
	s, err := readOptional[StartRecord](d, "start.json")
	if half := new(json.SyntaxError); errors.As(err, &half) {
		return nil, nil
	}
	return s, err
}

// WriteExit writes exit.json and syncs it to disk, because it is the only record of the exit status.
func (d Dir) WriteExit(e *ExitRecord) error { return write(d.path("exit.json"), e, d.writeReserved) }

// ReadExit reads exit.json. It returns nil if no exit has been recorded.
func (d Dir) ReadExit() (*ExitRecord, error) { return readOptional[ExitRecord](d, "exit.json") }

func write(path string, v any, replace func(string, []byte, fs.FileMode) error) error {
	body, err := json.Marshal(v)
	if err != nil {
		return fmt.Errorf("encode %s: %w", path, err)
	}
	return replace(path, body, 0o600)
}

func read[T any](d Dir, name string) (*T, error) {
	body, err := os.ReadFile(d.path(name))
	if err != nil {
		return nil, err
	}
	v := new(T)
	if err := json.Unmarshal(body, v); err != nil {
		return nil, fmt.Errorf("decode %s: %w", d.path(name), err)
	}
	return v, nil
}

func readOptional[T any](d Dir, name string) (*T, error) {
	v, err := read[T](d, name)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	return v, err
}

// Privileges holds a container's privileges, as resolved and validated by the driver.
type Privileges struct {
	Bounding  []string // capability bounding set, with names such as CAP_CHOWN
	Effective []string // capabilities of the first process
	Ambient   bool     // a non-root user also gets the capabilities in Effective, except RootOnly
	RootOnly  []string `json:",omitempty"`
	Limits    []Rlimit // limits for setrlimit

	HostPIDs   bool  // shares the host's PID namespace
	HostIPC    bool  // shares the host's System V IPC, message queues and /dev/shm
	ParentPIDs bool  // shares the parent's PID namespace
	ParentIPC  bool  // shares the parent's IPC namespace, whether that is private or the host's
	Shm        int64 // size of a private /dev/shm in bytes

	Devices []Device // devices in addition to the default ones
	GPUs    []string // paths of the Devices that are assigned exclusively to this container
	Nested  []Device `json:",omitempty"` // devices that only nested containers may use

	// Privileged leaves /proc and /sys unmasked, allows all devices, and lets setuid binaries gain privileges.
	Privileged bool `json:",omitempty"`
	// NewPrivileges lets setuid binaries and file capabilities gain the capabilities in Bounding.
	NewPrivileges bool `json:",omitempty"`

	// Filter is the seccomp program, as an array of struct sock_filter. The file of a running container
	// may omit the default one; see migrate.OldContainers.
	Filter []byte
	// KeyringDenied means that Filter denies the keyring system calls, so the container needs no keyring of its own.
	KeyringDenied bool `json:",omitempty"`
}

// Rlimit is one limit for setrlimit. Resource is the kernel's resource number.
type Rlimit struct {
	Resource   int
	Soft, Hard uint64 // ^0 means unlimited
}

// Device is a device file in a container's /dev.
type Device struct {
	Path         string // absolute path inside the container
	Block        bool   // block device rather than character device
	Major, Minor uint32
	Access       string // any combination of r, w and m
	Mode         uint32 // permission bits
	UID, GID     int
}
