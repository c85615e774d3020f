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

	"muster/isolate/durable"
)

// Name is argv[0] of a shim and of the container's setup: a program that may
// be called so must hand itself to shim.Main first of all.
const Name = "muster-shim"

// Version is that of what driver and shim write. A driver meets the shims of earlier
// programs, and of later ones where the program was put back, and must be able to end
// any of them: so fields are only added, a reader passes over what it does not know, and
// what would be misunderstood goes into a file of another name.
const Version = 1

// Task is all that a shim needs to know. Everything is resolved: the shim looks
// up no user, searches no configuration and knows nothing of Mesos.
type Task struct {
	Version int `json:",omitempty"` // of the program that wrote it; 0: an early one of version 1

	ID       string   // of the container
	Cgroup   string   // below each hierarchy's root, such as /muster/<id>, or /muster/<parent>/<id>
	Home     string   // the cgroup that all containers share
	Parent   *Parent  // nil: it is not nested
	Debug    bool     // joins all namespaces and limits of Parent
	Path     string   // program to run, "" for none; looked up in PATH of Env if it has no slash
	Args     []string // whole argument vector
	Env      []string
	Dir      string // working directory inside the container
	UID, GID int
	Groups   []int
	Users    uint32 `json:",omitempty"` // the host's user, and group, that is root in it, the next UserRange ones follow; 0: they are the host's own
	Hostname string // "" shares the host's
	Stop     int    `json:",omitempty"` // signal that asks it to end; 0: SIGTERM
	Docker   bool   `json:",omitempty"` // has what programs made for Docker expect: pipes to write to, and files by which they know it
	First    bool   `json:",omitempty"` // the command is the container's first process, not a child of that
	Netns    string // path of the network namespace to join; "" shares the host's

	Sysctls  map[string]string `json:",omitempty"` // of its own namespaces
	Networks []byte            // those that Netns is in, as the driver encodes them

	Sandbox string   // on the host
	Outer   string   // the sandbox that Sandbox lies in, where tasks may put links on the way at any time; ""
	Root    *Root    // nil: what Mounts and Links show of the host
	Stage   string   // empty directory at which the shim builds the container's root
	Mounts  []Mount  // of host directories, in this order
	Links   []Link   // symbolic links
	Masked  []string // absolute paths inside the container that it must not see
	Hidden  []string // directories of the host of which no volume may show anything
	Shown   []Mount  // below masked paths, all the same
	Inside  []Mount  // onto the sandbox, to which their targets are relative, before it is shown
	Files   []Mount  // of single files, onto the root, through links in it
	Last    []Mount  // after all others; their targets lead through no link out of the root
	Stdout  string   // files to append to
	Stderr  string

	Terminal *Window // not nil: stdin, stdout and stderr are a terminal of that size
	Streams  bool    // stdin, stdout and stderr are pipes that can be attached to

	Limits  Limits
	Rights  Rights
	Seccomp bool // with a filter: Rights' own, or muster's list
}

// Stays tells whether the process that starts the container has to stay beside it: somebody can
// attach, it shares processes with others, or its command is the process whose end is waited for.
func (t *Task) Stays() bool {
	return t.First || t.Terminal != nil || t.Streams || t.Debug || t.Rights.ParentPIDs || t.Rights.HostPIDs
}

// UserRange is how many users and groups a container has of its own.
const UserRange = 1 << 16

// Root is an overlay of layers.
type Root struct {
	Layers   []string // directories, uppermost first
	Scratch  string   // directory of this container alone, which the shim empties; "": nothing can be written
	ReadOnly bool     // but to what is mounted in it
	Writable []string `json:",omitempty"` // directories in it that can be written to all the same
}

// Window is the size of a terminal.
type Window struct{ Rows, Columns uint16 }

// Parent is the container that one is nested in.
type Parent struct {
	ID string
	Started
}

// Mount shows a directory of the host, and all that is mounted below it unless
// it may be written to.
type Mount struct {
	Source string
	Image  *Root  `json:",omitempty"` // instead of Source
	Target string // absolute inside the container; made if it does not exist
	Write  bool   // not read-only
	Whole  bool   // with all that is mounted below it, though it may be written to

	// Of volumes only: see isolate.Volume.
	Within string  `json:",omitempty"`
	Secret bool    `json:",omitempty"`
	Memory *string `json:",omitempty"`
}

// stored tells whether what m shows has owners that other containers, and the host,
// know under the same numbers.
func (m *Mount) stored() bool { return m.Image == nil && m.Memory == nil && !m.Secret }

// Link is a symbolic link inside the container.
type Link struct{ Path, To string }

// Limits are the settings of the container's cgroups. Zero leaves the kernel's default.
type Limits struct {
	CPUShares uint64 // as on cgroup v1: 1024 is one CPU
	CPUQuota  int64  // microseconds per 100 ms
	CPUIdle   bool   // only what others leave
	Lent      bool   `json:",omitempty"` // it has CPUs or memory of others, and goes first when the machine has no more
	Memory    int64  // bytes, hard
	MemorySet int64  // bytes, soft: reclaimed above it first
	NoSwap    bool   // the kernel can limit swap, and swap is off
	Pids      int64
	CPUs      string // that it runs on, as "0,1,8"; "" for all of its parent's
	Mems      string // NUMA nodes whose memory it uses, likewise
}

// Started is what a shim knows of a container that is about to run its command.
type Started struct {
	PID       int    // of the container's first process, on the host
	StartTime uint64 // of that process, in clock ticks: tells it from a later one of the same PID
	Cgroups   map[string]string
	At        time.Time
}

// Began is when the container's first process did, by the clock on the wall, which may have been
// set since.
func (s *Started) Began() time.Time {
	const tick = time.Second / 100 // of StartTime, on every kernel
	var up unix.Timespec
	if s.StartTime == 0 || unix.ClockGettime(unix.CLOCK_BOOTTIME, &up) != nil {
		return s.At
	}
	return time.Now().Add(time.Duration(s.StartTime)*tick - time.Duration(up.Nano()))
}

// Ended is how a container ended.
type Ended struct {
	Code    int
	Signal  int
	OOM     bool
	PeakMem uint64
	Failed  string // why the command could not be started: it never ran
	Lost    string // why nobody saw how it ended
	At      time.Time
}

// Report is what a driver that asked for a container is told.
type Report struct {
	Started *Started `json:",omitempty"`
	Failed  string   `json:",omitempty"`
}

// Dir is a container's directory.
type Dir string

func (d Dir) path(name string) string { return filepath.Join(string(d), name) }

// Log names the file that takes the shims' own output: one beside all
// containers, because they hardly ever have any.
func (d Dir) Log() string { return filepath.Join(filepath.Dir(string(d)), ".shims.log") }

// Exists reports whether a driver has begun to start the container.
func (d Dir) Exists() bool {
	_, err := os.Lstat(d.path("task.json"))
	return err == nil
}

// WriteTask makes the container exist.
func (d Dir) WriteTask(t *Task) error {
	if err := os.MkdirAll(string(d), 0o700); err != nil {
		return err
	}
	t.Version = Version
	body, err := json.Marshal(t)
	if err != nil {
		return fmt.Errorf("encode task.json: %w", err)
	}
	// Whoever finds half of it finds no shim either, and starts again.
	return os.WriteFile(d.path("task.json"), body, 0o600)
}

// WriteQuota records another CPU quota than that which the container was started with.
func (d Dir) WriteQuota(quota int64) error { return write(d.path("quota.json"), quota, durable.Swap) }

// Task reads what WriteTask wrote, with the latest quota.
func (d Dir) Task() (*Task, error) {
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

// WriteStarted records that the command is about to run.
func (d Dir) WriteStarted(s *Started) error { return write(d.path("start.json"), s, durable.Swap) }

// Started returns nil if the command never ran, or ran on a machine that has failed since:
// nothing else leaves half of the record.
func (d Dir) Started() (*Started, error) {
	s, err := readOptional[Started](d, "start.json")
	if half := new(json.SyntaxError); errors.As(err, &half) {
		return nil, nil
	}
	return s, err
}

// WriteEnded records the end. It is on disk when it returns: nobody else saw it.
func (d Dir) WriteEnded(e *Ended) error { return write(d.path("exit.json"), e, durable.WriteFile) }

// Ended returns nil if the end of the container was not seen yet.
func (d Dir) Ended() (*Ended, error) { return readOptional[Ended](d, "exit.json") }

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

// Rights are what a container may do. The driver has resolved and checked them.
type Rights struct {
	Bounding  []string // capabilities, such as CAP_CHOWN, that no process of it can exceed
	Effective []string // those that its first process has
	Ambient   bool     // it has them as another user than root, too
	Limits    []Rlimit // of setrlimit

	HostPIDs   bool  // it sees the processes of the host, and is seen among them
	HostIPC    bool  // shares the host's System V IPC, message queues and /dev/shm
	ParentPIDs bool  // it sees the processes of its parent, and is seen among them
	ParentIPC  bool  // shares its parent's IPC, of which kind it may be
	Shm        int64 // bytes of a /dev/shm of its own

	Devices []Device // besides those that every container has
	GPUs    []string // those of Devices that no other container may have
	Nested  []Device `json:",omitempty"` // that what is nested in it may have, though it has not

	// Privileged: nothing of /proc and /sys is kept from it, no device, nor new rights by
	// SUID programs.
	Privileged bool `json:",omitempty"`

	Filter []byte // seccomp program, an array of struct sock_filter; nil is muster's own list
}

// Rlimit is one limit of setrlimit, numbered as the kernel does.
type Rlimit struct {
	Resource   int
	Soft, Hard uint64 // ^0 is none
}

// Device is a device file that a container has below its /dev.
type Device struct {
	Path         string // absolute inside the container
	Block        bool   // else it is a character device
	Major, Minor uint32
	Access       string // some of r, w and m
	Mode         uint32 // permission bits
	UID, GID     int
}
