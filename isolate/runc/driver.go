package runc

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"time"

	"golang.org/x/sys/unix"
	"google.golang.org/protobuf/proto"

	"muster/isolate"
	"muster/isolate/diskquota"
	"muster/isolate/lib/crash"
	"muster/isolate/lib/fair"
	"muster/isolate/runc/apparmor"
	"muster/isolate/runc/seccomp"
	"muster/isolate/runc/state"
	"muster/offers/mesos"
)

// Config configures a Driver. Dir is required.
type Config struct {
	Dir     string      // holds one subdirectory per container; owned by the driver
	Hidden  []string    // host directories and files to hide from containers; Dir is always hidden
	Program io.ReaderAt // the shim binary; if nil, this process's binary is used and must call shim.Main
	Cgroup  string      // parent of the containers' cgroups ["muster"]
	CPUs    []int       // CPUs that containers run on [all]
	Mems    []int       // NUMA nodes whose memory containers use [all]
	Pids    int64       // maximum number of processes and threads per container [4096; see Spec.HighLimits]
	Swap    bool        // let containers use swap in addition to their memory limit
	CapCPU  bool        // cap a container that has no CPU limit at its CPU request
	Users   bool        // run containers in user namespaces whose IDs are unprivileged on the host
	Rights  Privileges  // default and maximum privileges of containers

	// TransientDir replaces Dir for containers with Spec.Transient. Drivers may share it. It should be
	// below /run, which is in memory and which containers do not see.
	TransientDir string

	SeparateRevocable bool // run containers with revocable CPUs in state.RevocableCgroup

	GPUWait time.Duration // how long to wait for GPUs that another container may soon release [30s]
}

// Driver runs containers. It is safe for concurrent use.
type Driver struct {
	cfg     Config
	program *program
	starts  *fair.Semaphore // limits concurrent starts

	revocableStarts *fair.Semaphore
	transient       *transientStore
	highPids        int // default process limit with Spec.HighLimits

	appArmor *apparmor.Loader // nil if containers need no AppArmor profile

	batch batchClass

	host    *hostRoot
	rights  *rights
	noSwap  bool
	log     *slog.Logger
	locks   locks
	changes locks // serializes resizing, throttling and freezing; not held by Destroy
}

var _ isolate.Driver = (*Driver)(nil)

const defaultCgroup = "muster"

// New returns a driver for the containers in cfg.Dir, including those that an earlier driver started. It completes
// interrupted removals.
func New(cfg Config, log *slog.Logger) (*Driver, error) {
	if log == nil {
		log = slog.New(slog.DiscardHandler)
	}
	if cfg.Cgroup == "" {
		cfg.Cgroup = defaultCgroup
	}
	cfg.GPUWait = cmp.Or(cfg.GPUWait, 30*time.Second)
	rights, err := newRights(cfg.Rights)
	if err != nil {
		return nil, err
	}
	if err := os.MkdirAll(cfg.Dir, 0o711); err != nil {
		return nil, fmt.Errorf("container directory: %w", err)
	}
	dir, err := filepath.EvalSymlinks(cfg.Dir)
	if err == nil {
		dir, err = filepath.Abs(dir)
	}
	if err != nil {
		return nil, fmt.Errorf("container directory: %w", err)
	}
	cfg.Dir = dir
	d := &Driver{cfg: cfg, rights: rights, log: log,
		locks: locks{held: make(map[isolate.ID]*lock)}, changes: locks{held: make(map[isolate.ID]*lock)}}
	d.starts, d.revocableStarts = fair.NewSemaphore(startsPerCPU*d.cpus()), fair.NewSemaphore(startsPerCPU*d.cpus())
	d.batch.starts = make(chan struct{}, 1)
	if d.highPids, err = state.HighPidsLimit(); err != nil {
		log.Warn("failed to raise the default process limit", "err", err)
	}
	if d.program, err = newProgram(cfg.Program); err != nil {
		return nil, fmt.Errorf("shim: %w", err)
	}
	if d.transient, err = openTransientStore(cfg, log); err != nil {
		return nil, err
	}
	if d.host, err = newHostRoot(append(cfg.Hidden, dir)); err != nil {
		return nil, fmt.Errorf("hidden directories: %w", err)
	}
	if err := os.MkdirAll(d.stage(), 0o755); err != nil {
		return nil, err
	}
	rights.projectQuotas = diskquota.Supported(dir)
	d.noSwap = !cfg.Swap && canLimitSwap()
	if err := errors.Join(d.emptyTrash(dir), ignoreGone(d.emptyTrash(d.transient.dir))); err != nil {
		return nil, err
	}
	d.repairLocks()
	d.reserveSpare()
	d.warnOfParentCgroup(state.SetParentLimits(d.parent(), d.cpus()))
	d.warnOfMissingCapabilities()
	d.loadAppArmorProfile()
	if !seccomp.Available {
		log.Warn("containers will run without seccomp: no system call list for this architecture", "arch", runtime.GOARCH)
	}
	return d, nil
}

func (d *Driver) repairLocks() {
	ids, err := d.List()
	for _, id := range ids {
		err = errors.Join(err, d.dir(id).RepairLock())
	}
	if err != nil {
		d.log.Warn("failed to verify the lock files of containers", "err", err)
	}
}

// cpus returns the number of CPUs available to all containers together. It uses the CPU affinity of PID 1, because the
// daemon itself may be pinned to fewer CPUs, and CPUs may have been added since the daemon started.
func (d *Driver) cpus() int {
	var all unix.CPUSet
	_ = unix.SchedGetaffinity(1, &all) // on error, the set stays empty
	return cmp.Or(len(d.cfg.CPUs), all.Count(), runtime.NumCPU())
}

// Close releases the driver's resources. Containers keep running. The shared parent cgroup is removed if nothing uses
// it any more.
func (d *Driver) Close() error {
	return errors.Join(d.batch.close(), d.program.close(), d.transient.close(),
		state.RemoveParentCgroup(state.BatchCgroup(d.parent())),
		state.RemoveParentCgroup(state.RevocableCgroup(d.parent())), state.RemoveParentCgroup(d.parent()))
}

// trashPrefix is the name prefix of container directories that Destroy has renamed for removal.
const trashPrefix = ".gone-"

// emptyTrash removes the directories that Destroy has renamed but not removed.
func (d *Driver) emptyTrash(dir string) error {
	entries, err := os.ReadDir(dir)
	for _, e := range entries {
		if strings.HasPrefix(e.Name(), trashPrefix) {
			d.discard(filepath.Join(dir, e.Name()))
		}
	}
	return err
}

func (d *Driver) dir(id isolate.ID) state.Dir {
	if d.transient.contains(id) {
		return state.Dir(filepath.Join(d.transient.dir, string(id)))
	}
	return state.Dir(filepath.Join(d.cfg.Dir, string(id)))
}

// stage returns the empty directory on which shims build the root file systems of containers. All shims can use the
// same directory, because each shim has its own mount namespace.
func (d *Driver) stage() string { return filepath.Join(d.cfg.Dir, ".stage") }

// Start runs the container, or returns its status if it was already started.
func (d *Driver) Start(ctx context.Context, spec isolate.Spec) (isolate.Status, error) {
	if err := checkID(spec.ID); err != nil {
		return isolate.Status{}, err
	}
	defer d.locks.lock(spec.ID)()
	if spec.Transient {
		d.transient.add(spec.ID, spec.Parent)
	}
	dir := d.dir(spec.ID)
	if dir.Exists() {
		started, err := d.awaitStart(ctx, spec.ID)
		if err != nil {
			return isolate.Status{}, err
		}
		if started != nil {
			return d.status(spec.ID, started)
		}
		// The earlier start was interrupted before the command ran. Start over.
		if err := d.remove(ctx, spec.ID); err != nil {
			return isolate.Status{}, err
		}
	}
	task, err := d.resolve(spec)
	if err != nil {
		return isolate.Status{}, fmt.Errorf("container %s: %w", spec.ID, err)
	}
	task.AppArmor = d.appArmorProfile()
	hideVariables(task, spec.PrivateEnv)
	if spec.Transient { // a container that is older than TransientDir may see it through a volume
		task.Env, task.Private.Env = nil, append(task.Env, task.Private.Env...)
	}
	written, err := d.awaitGPUs(ctx, task, spec)
	if err != nil {
		return isolate.Status{}, fmt.Errorf("container %s: %w", spec.ID, err)
	}
	if spec.Debug && !d.transient.contains(spec.ID) {
		d.useSpare()
	}
	err = dir.WriteTask(task)
	if err == nil && len(spec.Volumes) > 0 { // a volume can be deleted only after the exit has been recorded
		err = dir.ReserveExit()
	}
	written()
	if err != nil {
		return isolate.Status{}, fmt.Errorf("container %s: %w", spec.ID, err)
	}
	crash.At(crash.TaskWritten)
	release, err := d.acquireStartSlot(ctx, spec)
	if err != nil {
		return isolate.Status{}, fmt.Errorf("container %s: %w", spec.ID, err)
	}
	defer release()
	defer d.holdParentCgroups(task)()
	report, err := d.program.start(ctx, dir, task.Private, task.NeedsStarter())
	if err != nil {
		return isolate.Status{}, fmt.Errorf("container %s: %w", spec.ID, err)
	}
	if report.Started == nil {
		return isolate.Status{}, fmt.Errorf("container %s: %w: %s", spec.ID, isolate.ErrStart, report.Failed)
	}
	d.lowerIOPriority(task, report.Started)
	return status(task, report.Started)
}

// awaitStart waits for the result of a container start, which an earlier daemon may have begun. It returns nil if the
// command never ran and the container has no shim that could still run it.
func (d *Driver) awaitStart(ctx context.Context, id isolate.ID) (*state.StartRecord, error) {
	dir := d.dir(id)
	for {
		shim, err := dir.Shim()
		if err != nil {
			return nil, err
		}
		ended, err := dir.ReadExit()
		if err == nil && ended != nil && ended.Failed != "" {
			err = fmt.Errorf("container %s: %w: %s", id, isolate.ErrStart, ended.Failed)
		}
		started, startErr := dir.ReadStart()
		if err := errors.Join(err, startErr); err != nil || started != nil || shim == nil {
			closeShim(shim)
			return started, err
		}
		// This case is rare. An earlier daemon died during the few milliseconds in which the shim was starting the
		// container.
		err = waitForShim(ctx, shim, 2*time.Millisecond)
		shim.File.Close()
		if err != nil && !errors.Is(err, os.ErrDeadlineExceeded) {
			return nil, err
		}
	}
}

// Status returns the status of a container whose command has been started.
func (d *Driver) Status(id isolate.ID) (isolate.Status, error) {
	started, err := d.started(id)
	if err != nil {
		return isolate.Status{}, err
	}
	return d.status(id, started)
}

func (d *Driver) started(id isolate.ID) (*state.StartRecord, error) {
	if err := checkID(id); err != nil {
		return nil, err
	}
	started, err := d.dir(id).ReadStart()
	if err == nil && started == nil {
		err = fmt.Errorf("container %s: %w", id, isolate.ErrUnknownContainer)
	}
	return started, err
}

func (d *Driver) status(id isolate.ID, s *state.StartRecord) (isolate.Status, error) {
	task, err := d.dir(id).ReadTask()
	if errors.Is(err, fs.ErrNotExist) { // destroyed concurrently
		err = isolate.ErrUnknownContainer
	}
	if err != nil {
		return isolate.Status{}, fmt.Errorf("networks of container %s: %w", id, err)
	}
	return status(task, s)
}

// status builds a container's Status from its start record and from the networks that are stored in its task.json.
func status(task *state.Task, s *state.StartRecord) (isolate.Status, error) {
	var networks mesos.ContainerStatus
	if err := proto.Unmarshal(task.Networks, &networks); err != nil {
		return isolate.Status{}, fmt.Errorf("networks of container %s: %w", task.ID, err)
	}
	return isolate.Status{
		PID: s.PID, Cgroups: s.Cgroups, Started: s.ProcessStartTime(), Networks: networks.GetNetworkInfos(),
		Boot: task.Boot, InitStep: task.InitStep, Batch: task.Limits.Batch,
	}, nil
}

// List returns the containers that were started and not yet destroyed.
func (d *Driver) List() ([]isolate.ID, error) {
	entries, err := os.ReadDir(d.cfg.Dir)
	if err != nil {
		return nil, fmt.Errorf("list containers: %w", err)
	}
	ids := d.transient.list()
	for _, e := range entries {
		id := isolate.ID(e.Name())
		if e.IsDir() && !strings.HasPrefix(e.Name(), ".") && d.dir(id).Exists() {
			ids = append(ids, id)
		}
	}
	return ids, nil
}

// checkID rejects IDs that are not valid file names or that could collide with the driver's own files.
func checkID(id isolate.ID) error {
	const ok = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-."
	if id == "" || len(id) > 200 || id[0] == '.' || strings.Trim(string(id), ok) != "" {
		return fmt.Errorf("container ID %q: %w: want letters, digits, '_', '-' and '.'", id, isolate.ErrStart)
	}
	return nil
}

// canLimitSwap reports whether the kernel accounts for swap per cgroup.
func canLimitSwap() bool {
	if state.IsCgroupV2() {
		_, err := os.Stat("/proc/swaps") // if the kernel supports swap, every cgroup has memory.swap.max
		return err == nil
	}
	_, err := os.Stat("/sys/fs/cgroup/memory/memory.memsw.limit_in_bytes")
	return err == nil
}

// locks serializes operations on each container within this process.
type locks struct {
	mu   sync.Mutex
	held map[isolate.ID]*lock
}

type lock struct {
	sync.Mutex
	users int
}

// lock locks the container id and returns a function that unlocks it.
func (l *locks) lock(id isolate.ID) func() {
	l.mu.Lock()
	k := l.held[id]
	if k == nil {
		k = new(lock)
		l.held[id] = k
	}
	k.users++
	l.mu.Unlock()
	k.Lock()
	return func() {
		k.Unlock()
		l.mu.Lock()
		if k.users--; k.users == 0 {
			delete(l.held, id)
		}
		l.mu.Unlock()
	}
}

// isGone reports whether err means that a process or file no longer exists.
func isGone(err error) bool {
	return errors.Is(err, fs.ErrNotExist) || errors.Is(err, unix.ESRCH) || errors.Is(err, os.ErrProcessDone)
}
