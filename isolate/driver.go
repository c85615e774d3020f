package isolate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"slices"
	"time"

	"muster/isolate/egress"
	"muster/isolate/lib/beneath"
	"muster/isolate/starterr"
	"muster/offers/extension/tasklabel"
	"muster/offers/mesos"
	"muster/offers/resource"
)

// ID identifies a container. It is never reused for another task, and is also used as a file name.
type ID string

// JoinedNetworkPrefix and Spec.NetworkOf form the name of the network that such a container reports.
const JoinedNetworkPrefix = "container:"

// Spec holds everything that a driver needs to run one container.
type Spec struct {
	ID      ID
	Owner   string             // key for fair queueing: preparation steps share their capacity among owners
	Command *mesos.CommandInfo // shell or argv, environment, user
	// Image, limits and privileges; if nil, the container sees the host's root read-only, a private /tmp and the
	// sandbox.
	Container *mesos.ContainerInfo
	Env       []string     // complete environment as NAME=value; nothing is inherited from the daemon
	User      string       // user that runs the command; "" means root
	Hostname  string       // "" means the host's name
	Sandbox   string       // host path of the sandbox; holds stdout and stderr
	Resources resource.Set // guaranteed resources, such as cpus and mem
	// hard limits by resource name, +Inf for unlimited; if nil, mem is limited to its request
	Limits      map[string]float64
	Revocable   bool     // runs at the lowest CPU weight
	Batch       bool     // yields the CPU to other containers; see BatchControl. Revocable and Parent override it.
	Volumes     []Volume // additional mounts, which may be nested in each other
	ChownDirs   []string // host directories of volumes that are chowned to the container's user
	HiddenPaths []string // host paths to hide from the container, in addition to those that the driver hides

	// Overcommitted makes the kernel kill the container before ordinary ones if the machine runs out of memory.
	Overcommitted bool

	// Parent is the running container that this one is nested in, or "" for a top-level container. A nested container
	// shares its parent's network, IPC namespace and host name.
	Parent        ID
	ParentSandbox string // host path of Parent's sandbox; "" unless a volume's source is inside it
	// TopLevelSandbox is the host path of the top-level sandbox, which contains Sandbox and ParentSandbox. If it is
	// empty, Sandbox is itself the top-level sandbox. Tasks cannot rename or replace the top-level sandbox, but they
	// can do so with anything inside it at any time.
	TopLevelSandbox string
	Sysctls         map[string]string // kernel parameters to set in the container's own namespaces
	Pause           bool              // the container runs no command, and only hosts nested containers
	// also shares Parent's files, processes and limits; used for shells, hooks and command checks
	Debug bool
	// Transient marks a debug container whose ID is used only once, and whose exit status need not survive a reboot.
	// Running it does not write to the disk, so steps must create nothing for it.
	Transient bool

	Terminal bool // stdin, stdout and stderr are a terminal
	Streams  bool // clients can attach to the container's input and output

	// Workload names the service or job that the container belongs to, or is "" if there is none. The image store
	// retains that workload's images for its next start.
	Workload string
	// BuiltIn means that the container is a task of the built-in scheduler for services or for jobs.
	BuiltIn bool
	// Egress limits the connections that the steps make for the container. It may be nil.
	Egress *egress.Policy
	// Roles lists the resource roles to which the leader has allocated Resources. It is empty for a container that is
	// launched through the agent API, because the caller can name any role in its resources.
	Roles []string

	// Restart makes StepDriver replace an earlier container with the same ID, which it kills first if necessary. The
	// new one has the same images, addresses and fetched files, but not the earlier one's writes to its images.
	Restart bool
	// Boot identifies the current boot of the machine. The driver only stores it, for Status.
	Boot string
	// NetworkOf, if set, is the container whose network and host name this one gets, instead of those in Container.
	NetworkOf ID
	// WritableLayer, if set, is the ID of a layer that keeps the writes to the root image, both across Restart and for
	// the next container with this ID. See package writable.
	WritableLayer string
	// ProjectNames makes the container resolve short names to the containers of its Compose project.
	ProjectNames bool
	// Replica, if set, gives the container the address that the same replica last had on this node.
	Replica *Replica

	// StepImages names the images of the init steps that run under this container's ID, one after the other. They are
	// pulled and retained together with the container's own images. Step is set if Command is such a step.
	StepImages []string
	// ImagePins holds the digests to use for image tags.
	ImagePins tasklabel.ImagePins
	Step      *InitStep

	// SecretGrants holds the leader's grants for the cluster secrets and configs that the container references. Only
	// package secret interprets it.
	SecretGrants []byte

	// HighLimits raises the default limits on open files, processes and threads, as Docker images expect.
	HighLimits bool

	// Inputs, if set, supplies files that the fetcher stores in the sandbox.
	Inputs Inputs

	// BeforeStart, if set, is called by StepDriver after the last step. An error prevents the start.
	BeforeStart func() error

	// The remaining fields are filled in from Container by the preparation steps, which run before the driver. See
	// Step.
	Root    *Root  // if nil, the host's root is used read-only; with Debug, the parent's root
	WorkDir string // working directory in the container; "" means the sandbox
	// StopSignal is the signal that stops the command. The default is SIGTERM.
	StopSignal int
	// RunAsInit makes the command PID 1 of the container. The kernel does not deliver signals that PID 1 has no handler
	// for. The caller may set it as a default, which the Docker parameter init overrides.
	RunAsInit bool
	Network   *Network // if nil, the container uses the network of its parent or of the host
	// Privileged gives the container all of the daemon's privileges, if the operator allows that. It applies only to a
	// container that has no Parent.
	Privileged bool
	// Capabilities changes the capabilities that the container would otherwise get.
	Capabilities CapabilityChanges
	// DockerRestrictions gives added capabilities only to root, and makes noexec the default of the parameter tmpfs.
	DockerRestrictions bool
	// NewPrivileges makes the setuid binaries and file capabilities in the container's image take effect.
	NewPrivileges bool
	OpenStdin     bool  // reading stdin blocks instead of returning EOF
	PidsLimit     int64 // if positive, lowers the limit on processes and threads
	// PrivateEnv names the variables in Env that the driver must not write to disk.
	PrivateEnv []string
	// SecretFiles holds the contents of the SECRET volumes that come from the cluster, by container_path.
	SecretFiles map[string]*Files
	Mounter     *Mounter // set for a Privileged container that mounts file systems for other containers
}

// Inputs calls unpack with each tar archive that must be extracted into a directory of the sandbox.
type Inputs func(ctx context.Context, unpack func(dir string, archive io.Reader) error) error

// InitStep describes how an init step differs from the container's own command.
type InitStep struct {
	Image         string // one of StepImages, or "" for the container's own root
	OverridesUser bool   // Spec.User overrides a user among the container's Docker parameters
}

// ReachedMemoryLimit reports whether a container's own limit, in MiB, can have caused an OOM kill. peak is Exit.PeakMem.
func ReachedMemoryLimit(peak uint64, limit float64) bool {
	return peak == 0 || float64(peak) >= 0.97*limit*(1<<20) // the charge that failed is not part of the peak
}

// CheckCPURevocability returns an error if the new resources would switch a running container between revocable and
// non-revocable CPUs. Neither direction is possible. The processes of a revocable container already run at the lowest
// CPU weight, and the CPUs of a non-revocable container cannot be revoked.
func CheckCPURevocability(revocable bool, resources resource.Set) error {
	switch nonRevocableCPUs, revocableCPUs := resources.NonRevocable().Scalar("cpus"), resources.Revocable().Scalar("cpus"); {
	case revocable && nonRevocableCPUs > 0:
		return errors.New("a container that started with revocable cpus cannot be given non-revocable cpus")
	case !revocable && revocableCPUs > 0:
		return errors.New("a container that started without revocable cpus cannot be given revocable cpus")
	}
	return nil
}

// OpenSandbox opens dir, which is Sandbox or ParentSandbox, without following symlinks that a task may have created.
func (s *Spec) OpenSandbox(dir string) (*os.Root, error) {
	return beneath.OpenRoot(cmp.Or(s.TopLevelSandbox, dir), dir)
}

// ChownSandbox changes the owner of Sandbox and of its stdout and stderr files to uid and gid.
func (s *Spec) ChownSandbox(uid, gid int) error {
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

// Root is a container's layered root file system.
type Root struct {
	Layers   []string // host directories in overlayfs's format, uppermost first
	Scratch  string   // initially empty host directory that stores this container's writes; "" makes the root read-only
	ReadOnly bool     // only volumes and the directories in Writable can be written
	Writable []string // directories in the root that stay writable despite ReadOnly
	User     *User    // resolved in the image's user database; if nil, Spec.User is resolved on the host

	Persistent bool // Scratch outlasts the container, and may hold the writes of an earlier one

	Entrypoint []string // of a container of type DOCKER; otherwise nil
	Hold       bool     // leave the command to a session; see session.InitMode
}

// Mounter is a host directory whose mounts propagate to and from a container. The driver makes Source a shared mount
// point, and leaves it to the caller to unmount. The container also sees the host's /dev, where attached disks appear.
type Mounter struct {
	Source string // path on the host
	Target string // absolute path in the container
}

// User is the identity that a command runs as.
type User struct {
	UID, GID int
	Groups   []int // supplementary groups
}

// Network is a network namespace that was created for a container.
type Network struct {
	Namespace string               // host path of the namespace; "" means the host's network
	Files     map[string]string    // host paths of the container's /etc files, by name: hosts, hostname, resolv.conf
	Infos     []*mesos.NetworkInfo // networks and addresses, as reported in ContainerStatus
}

// Volume is a host directory, host file, image or tmpfs that is mounted in a container.
type Volume struct {
	Source   string  // path on the host
	Image    *Root   // if set, this image is mounted instead of Source
	Memory   *string // if set, an empty tmpfs with these options is mounted instead of Source
	Target   string  // path in the container; a relative path starts at the sandbox
	ReadOnly bool
	Device   bool // Source is a block device, which the container gets as Target in its /dev

	// Within is a host directory that Source must not leave when its symlinks are resolved. This protects against
	// symlinks that an untrusted user has created. If Within is empty, Source is trusted.
	Within string
	// Files, if set, is mounted instead of Source.
	Files *Files
	// Init selects how Source is initialized if it is an empty directory. It requires Within and an absolute Target.
	Init VolumeInit
}

// VolumeInit is a way to initialize an empty volume. The zero value leaves the volume unchanged.
type VolumeInit string

// The ways to initialize a volume.
const (
	InitEmpty     VolumeInit = "empty" // make the container's user the owner
	InitFromImage VolumeInit = "image" // copy the image's directory at the mount point, with its owner
)

// Status describes a container that has been started.
type Status struct {
	PID     int               // host PID of the container's first process
	Cgroups map[string]string // cgroup directory by v1 controller; the key "" is the v2 hierarchy
	Started time.Time
	// Networks lists the networks that were created for the container, with its addresses. It is nil if the container
	// uses the network of the host or of its parent.
	Networks []*mesos.NetworkInfo

	Boot     string // see Spec.Boot
	InitStep bool   // the container runs an init step instead of its task's command
	Batch    bool   // the container is in the batch class, which Spec.Batch only requests
}

// Exit describes how a container exited.
type Exit struct {
	Code    int    // exit code, if Signal is 0
	Signal  int    // number of the signal that killed the first process
	OOM     bool   // the kernel killed a process of the container for exceeding the memory limit
	PeakMem uint64 // peak memory usage in bytes; 0 if unknown
	Lost    bool   // the supervising process died too, so the exit status is unknown
	Message string // why the command failed to start, or why the exit status was lost
	At      time.Time
}

var (
	// ErrUnknownContainer means that the driver has no container with the given ID.
	ErrUnknownContainer = errors.New("unknown container")
	// ErrStart means that the command could not be started. The wrapping error gives the reason.
	ErrStart = starterr.Err
	// ErrFrozen means that the container did not start because its parent is frozen. It can be started after the parent
	// is thawed.
	ErrFrozen = fmt.Errorf("%w: its parent is frozen", ErrStart)
)

// Driver runs containers that outlive the process that started them. All methods are safe for concurrent use and can be
// retried after any failure.
type Driver interface {
	// Start runs spec's command and returns once it is running or has exited. Repeated calls with the same ID run the
	// command only once.
	Start(ctx context.Context, spec Spec) (Status, error)
	// Status returns the status of a started container, even if an earlier daemon started it.
	Status(id ID) (Status, error)
	// Wait blocks until the container exits. It returns the same result on every call until Destroy.
	Wait(ctx context.Context, id ID) (Exit, error)
	// Signal sends sig to the container's command, or to all of its processes if all is set.
	Signal(id ID, sig int, all bool) error
	// Resize changes the resources and limits of a running container. The memory limit is not lowered below current
	// usage. Resizing a container that has exited has no effect.
	Resize(id ID, resources resource.Set, limits map[string]float64) error
	// ScaleProcessLimit sets the process limit of a running container to factor times its initial limit.
	ScaleProcessLimit(id ID, factor int) error
	// Remount changes the volumes that are mounted in a running container's sandbox. The arguments old and now list the
	// current and the desired volumes. The host directories listed in own are chowned to the container's user. Remount
	// is idempotent.
	Remount(id ID, old, now []Volume, own []string) error
	// Destroy kills any remaining processes and removes everything except the sandbox.
	Destroy(ctx context.Context, id ID) error
	// List returns all containers that were started and not yet destroyed.
	List() ([]ID, error)
}

var (
	// ErrNotAttachable means that the container has neither a terminal nor streams, or has exited.
	ErrNotAttachable = errors.New("cannot attach to container: it has no terminal or streams, or has exited")
	// ErrInputAttached means that another client is attached to the container's input.
	ErrInputAttached = errors.New("the container's input is taken by another client")
)

// Attacher gives clients access to the input and output of running containers that have Terminal or Streams set.
type Attacher interface {
	// AttachInput opens the container's input. Only one client can have it open at a time.
	AttachInput(ctx context.Context, id ID) (Input, error)
	// AttachOutput streams the container's output from now on. Any number of clients can read it. A debug container's
	// output is held back until the first client attaches.
	AttachOutput(ctx context.Context, id ID) (Output, error)
}

// Input is a connection to a container's stdin. Close only detaches, so that another client can attach.
type Input interface {
	Write(p []byte) (int, error)
	CloseWrite() error // sends EOF to the container, or Ctrl-D if it has a terminal
	Resize(rows, columns uint16) error
	Close() error
}

// Output is a connection to a container's stdout and stderr.
type Output interface {
	// Next returns the next piece of output, or io.EOF once the container has exited and all output has been read.
	Next() (OutputChunk, error)
	Close() error
}

// OutputChunk is a chunk of a container's output.
type OutputChunk struct {
	Stderr bool // Data is from stderr rather than stdout; always false for a terminal
	Data   []byte
}

// Control throttles and freezes running containers. Its methods are idempotent, so a restarted daemon does not need to
// know what its predecessor did. They have no effect on a container that has exited.
type Control interface {
	// LimitCPU caps the container's CPU usage. +Inf restores the limit from the last Start or Resize, if any.
	LimitCPU(id ID, cpus float64) error
	// Freeze suspends all processes of the container. They keep their memory. Sending a terminating signal thaws the
	// container.
	Freeze(id ID) error
	Thaw(id ID) error
}

// BatchControl is the optional part of Control that sets the CPU weights of the containers with Spec.Batch.
type BatchControl interface {
	// SetBatchWeights applies the weights now. It must be called at least once a second while such containers exist.
	// If the calls stop, even because the caller was killed, the weights in fallback are applied.
	SetBatchWeights(now, fallback BatchWeights) error
	// IsRunnable reports whether a thread of a batch container is running or waiting for a CPU. The container may still
	// be starting.
	IsRunnable(id ID) (bool, error)
	// BatchStarts receives a value when a batch container begins to start. Starts that nobody receives are merged.
	BatchStarts() <-chan struct{}
}

// BatchWeights holds CPU weights, in units of the weight of one CPU.
type BatchWeights struct {
	Class float64            // of all batch containers together; 0 gives them only the CPU time that others leave idle
	Tasks map[string]float64 // within the class, by container ID
}

// NeedsNetworkNamespace reports whether c asks for a network namespace of its own.
// Mesos: src/slave/containerizer/mesos/isolators/network/cni/cni.cpp, prepare.
func NeedsNetworkNamespace(c *mesos.ContainerInfo) bool {
	if c.GetType() == mesos.ContainerInfo_DOCKER && c.GetDocker() != nil {
		return c.GetDocker().GetNetwork() != mesos.ContainerInfo_DockerInfo_HOST
	}
	return slices.ContainsFunc(c.GetNetworkInfos(), RequestsNetwork)
}

// RequestsNetwork reports whether a NetworkInfo requests a container network. As in Mesos, an entry without a name
// means the host's network. However, an unnamed entry with port mappings requests a container network, because port
// mappings make no sense on the host's network.
func RequestsNetwork(n *mesos.NetworkInfo) bool { return n.Name != nil || len(n.PortMappings) > 0 }

// WorkloadName returns Spec.Workload for a task: a name for its service or job that stays the same across tasks and
// versions. It returns "" for the tasks of other frameworks, whose task names need not be stable.
func WorkloadName(framework string, t *mesos.TaskInfo) string {
	if framework != "marathon" && framework != "metronome" {
		return ""
	}
	// For a task in a pod, the discovery name identifies the pod, and the task name identifies the container in it.
	return framework + "/" + t.GetDiscovery().GetName() + "/" + t.GetName()
}

// Replica identifies the successive containers of one instance of a service.
type Replica struct {
	Service string // the service's ID
	Index   string
	Running []ID // the service's containers that have not exited; their addresses are not about to become free
}
