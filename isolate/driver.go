package isolate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"time"

	"muster/isolate/beneath"
	"muster/offers/mesos"
	"muster/offers/resource"
)

// ID names a container; unique on its agent for all time, also as a file name.
type ID string

// Spec is all that a driver needs to run one container.
type Spec struct {
	ID        ID
	Owner     string               // whose it is: what steps do only so much of at a time is shared fairly among owners
	Command   *mesos.CommandInfo   // shell or argv, environment, user
	Container *mesos.ContainerInfo // nil: the host's root read-only, a private /tmp and the sandbox; limits and rights of Linux, too
	Env       []string             // NAME=value, complete: nothing of the daemon's own is inherited
	User      string               // whom the command runs as; "" is root
	Hostname  string               // "" keeps the host's
	Sandbox   string               // host path of the sandbox; holds stdout and stderr
	Resources resource.Set         // what is guaranteed: cpus, mem, …
	Limits    map[string]float64   // hard limits by resource name, +Inf for none; nil: mem is limited to its request
	Revocable bool                 // runs at the lowest CPU weight
	Volumes   []Volume             // what it sees besides; a target may lie inside another
	Own       []string             // host directories, some of the volumes', that become its user's, as its sandbox does
	Hidden    []string             // host directories and files that it must not see, besides the driver's own

	// Parent is a running container that this one is nested in: it shares its
	// network, IPC and host name. "" is none.
	Parent        ID
	ParentSandbox string // host path of Parent's sandbox, for volumes that lie in it; "" if there are none
	// Outermost is the host path of the sandbox that both lie in. What runs there can
	// change every name below it at any time, but not its own. "": it is Sandbox.
	Outermost string
	Sysctls   map[string]string // settings of the kernel that its own namespaces have
	Pause     bool              // runs no command, but holds what is nested in it until it is signalled
	Debug     bool              // shares Parent's files, processes and limits too, as a shell or a check in it does

	Terminal bool // has a terminal as its input and output
	Streams  bool // its input and output can be attached to while it runs

	// Workload names the service or job that will need this container's images again; "" if there is none.
	Workload string

	// BeforeStart, if set, is called by Stepwise after the last step. An error prevents the start.
	BeforeStart func() error

	// What the steps before the driver have made of Container; see Step.
	Root    *Root  // nil: the host's root read-only, or Parent's with Debug
	WorkDir string // in the container; "" is the sandbox
	// StopSignal asks its command to end where others take SIGTERM. [SIGTERM]
	StopSignal int
	// First: its command is an init, and must be the first process of the container, to
	// which the kernel sends no signal that it does not handle.
	First   bool
	Network *Network // nil: the host's, or Parent's
	// Privileged: it may do all that the daemon may, as its operator allows. Of a container
	// with a Root and without a Parent.
	Privileged bool
}

// KeepsCPUs refuses resources that a running container cannot be given: one that yields to all
// others does so with all that runs in it, and nothing else can be taken back.
func KeepsCPUs(revocable bool, resources resource.Set) error {
	switch firm, lent := resources.NonRevocable().Scalar("cpus"), resources.Revocable().Scalar("cpus"); {
	case revocable && firm > 0:
		return errors.New("a container that began on revocable cpus has no others")
	case !revocable && lent > 0:
		return errors.New("a container that did not begin on revocable cpus has none")
	}
	return nil
}

// OpenSandbox opens Sandbox or ParentSandbox, through nothing that a task has put in the way.
func (s *Spec) OpenSandbox(dir string) (*os.Root, error) {
	return beneath.Root(cmp.Or(s.Outermost, dir), dir)
}

// GiveSandbox makes Sandbox, and the output in it, the property of whom the command runs as.
func (s *Spec) GiveSandbox(uid, gid int) error {
	dir, err := s.OpenSandbox(s.Sandbox)
	if err != nil {
		return fmt.Errorf("sandbox: %w", err)
	}
	defer dir.Close()
	for _, name := range []string{".", "stdout", "stderr"} {
		if err := dir.Lchown(name, uid, gid); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("sandbox: %w", err)
		}
	}
	return nil
}

// Root is the root of a container's file system, made of layers.
type Root struct {
	Layers   []string // host directories in overlayfs's format, uppermost first
	Scratch  string   // host directory, empty at first, that takes what is written; of this container alone. "": nothing can be
	ReadOnly bool     // nothing can be written but to volumes
	Writable []string // directories of its own that can be written all the same
	User     *User    // by the image's own database; nil: Spec.User by the host's
}

// User is whom a command runs as.
type User struct {
	UID, GID int
	Groups   []int // supplementary
}

// Network is a network namespace that was made for a container.
type Network struct {
	Namespace string               // host path that holds it; "" is the machine's own
	Files     map[string]string    // host path by the file in /etc that it stands for: hosts, hostname, resolv.conf
	Infos     []*mesos.NetworkInfo // as ContainerStatus tells it, addresses and all
}

// Volume is a directory or a file of the host that a container sees, or an image, or
// a piece of memory.
type Volume struct {
	Source   string  // on the host
	Image    *Root   // instead of Source
	Memory   *string // instead of Source: an empty file system in memory, with these options of tmpfs
	Target   string  // in the container; relative is in the sandbox
	ReadOnly bool

	// Within is a host directory: no link on the way to Source, which somebody else
	// than the host's administrator may have made, leads out of it. "" trusts Source.
	Within string
	// Secret: Source is a file of which the container sees a copy in memory, which
	// only its user can read.
	Secret bool
}

// Status is what a driver knows of a container that was started.
type Status struct {
	PID     int               // of the container's first process, on the host
	Cgroups map[string]string // absolute directory by v1 controller; "" is the unified hierarchy
	Started time.Time
	// Networks are those that were made for the container, with its addresses; nil
	// is the host's, or its parent's.
	Networks []*mesos.NetworkInfo
}

// Exit is how a container ended.
type Exit struct {
	Code    int    // exit code, if Signal is 0
	Signal  int    // number of the signal that ended the first process
	OOM     bool   // the kernel killed a process of the container for its memory limit
	PeakMem uint64 // bytes; 0 is unknown
	Lost    bool   // the container's parent died with it; nobody saw the exit status
	Message string // why the command could not even be started, or why it was lost
	At      time.Time
}

var (
	// ErrUnknownContainer: the driver holds nothing under this ID.
	ErrUnknownContainer = errors.New("unknown container")
	// ErrStart: the command could not be started; the text says why.
	ErrStart = errors.New("container did not start")
	// ErrFrozen: it did not as its parent stands still; it will when that goes on.
	ErrFrozen = fmt.Errorf("%w: its parent is frozen", ErrStart)
)

// Driver runs containers that outlive the process that started them. All
// methods may be called by many goroutines, and again after any failure.
type Driver interface {
	// Start runs spec's command and returns when it runs, or has already ended.
	// Started twice under one ID, it runs once.
	Start(ctx context.Context, spec Spec) (Status, error)
	// Status tells of a started container, also one of an earlier daemon.
	Status(id ID) (Status, error)
	// Wait returns how the container ended, again and again until Destroy.
	Wait(ctx context.Context, id ID) (Exit, error)
	// Signal sends sig to the container's first process, or to all with all.
	Signal(id ID, sig int, all bool) error
	// Resize gives a running container other resources and limits than it was
	// started with. Memory is not taken away below what it uses. One that has
	// ended takes it without effect.
	Resize(id ID, resources resource.Set, limits map[string]float64) error
	// Remount shows a running container the volumes now in its sandbox, and no longer
	// those of old, which it has, that are not among them. The host directories own become
	// its user's. Done again it changes nothing.
	Remount(id ID, old, now []Volume, own []string) error
	// Destroy ends what still runs and removes every trace but the sandbox.
	Destroy(ctx context.Context, id ID) error
	// List names all containers that were started and not destroyed.
	List() ([]ID, error)
}

var (
	// ErrNotAttachable: the container has neither a terminal nor streams, or has ended.
	ErrNotAttachable = errors.New("container cannot be attached to: it has neither a terminal nor streams, or has ended")
	// ErrInputTaken: somebody else writes the container's input.
	ErrInputTaken = errors.New("the container's input is taken")
)

// Attacher lets others write the input and read the output of containers with Terminal
// or Streams while they run.
type Attacher interface {
	// AttachInput opens the input, which one has at a time.
	AttachInput(ctx context.Context, id ID) (Input, error)
	// AttachOutput opens the output from now on, which many may read. That of a debug
	// container waits for the first of them.
	AttachOutput(ctx context.Context, id ID) (Output, error)
}

// Input is what a container reads. Close leaves it open for another.
type Input interface {
	Write(p []byte) (int, error)
	CloseWrite() error // the container reads the end of its input; on a terminal it gets a Ctrl-D
	Resize(rows, columns uint16) error
	Close() error
}

// Output is what a container writes.
type Output interface {
	// Next returns the next piece, and io.EOF once the container has ended and all was read.
	Next() (Piece, error)
	Close() error
}

// Piece is some output.
type Piece struct {
	Stderr bool // else stdout; a terminal has only that
	Data   []byte
}

// Control changes containers while they run. Its verbs can be repeated, also by
// a later daemon that does not know what an earlier one did. A container that
// has ended takes them without effect.
type Control interface {
	// LimitCPU caps the CPUs that the container may keep busy. +Inf is back to
	// the limit that it was given last, or none.
	LimitCPU(id ID, cpus float64) error
	// Freeze stops all processes of the container where they are. They keep
	// their memory. A signal that ends a container thaws it.
	Freeze(id ID) error
	Thaw(id ID) error
}

// OwnNetwork reports whether c asks for a network namespace of its own.
// Mesos: src/slave/containerizer/mesos/isolators/network/cni/cni.cpp, prepare.
func OwnNetwork(c *mesos.ContainerInfo) bool {
	if c.GetType() == mesos.ContainerInfo_DOCKER && c.GetDocker() != nil {
		return c.GetDocker().GetNetwork() != mesos.ContainerInfo_DockerInfo_HOST
	}
	for _, n := range c.GetNetworkInfos() {
		if Joined(n) {
			return true
		}
	}
	return false
}

// Joined reports whether n is a network to join: one without a name is the host's, as in Mesos,
// unless ports are to be mapped, which there is nothing to map to on the host.
func Joined(n *mesos.NetworkInfo) bool { return n.Name != nil || len(n.PortMappings) > 0 }
