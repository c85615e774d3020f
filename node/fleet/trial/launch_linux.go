package trial

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"time"

	"golang.org/x/sys/unix"
)

const (
	// maxAttempts limits how often an interrupted trial is started, because the change may be crashing the machine.
	maxAttempts = 3
	// lockTimeout is how long to wait for a killed daemon to release its locks.
	lockTimeout = 10 * time.Second
)

// stopTimeout is how long a daemon may take to shut down. It is a variable so that tests can shorten it.
var stopTimeout = 10 * time.Second

// Config configures Open. All fields are required.
type Config struct {
	Dir           string       // the node directory
	OperationKind int          // the newest kind of replicated-state operation that this binary supports
	CheckStopped  func() error // fails while another daemon uses Dir
	Log           *slog.Logger
}

// launcher selects the setup of a starting daemon.
type launcher struct {
	*Daemon
	cfg Config
}

// Open runs the trial of a staged change, and then replaces the process with the confirmed binary. It returns once this
// process is the one that should run the node. Call it before reading the settings or starting any child process.
func Open(ctx context.Context, cfg Config) (*Daemon, error) {
	self, inherited, err := receiveHandover()
	if err != nil {
		return nil, err
	}
	d := &Daemon{store: storeIn(cfg.Dir), self: self, restart: make(chan struct{})}
	if self.OnTrial {
		return d, d.attachToSupervisor()
	}
	dir, err := os.Open(string(d.store))
	if errors.Is(err, fs.ErrNotExist) {
		return d, nil
	}
	if err != nil {
		return nil, err
	}
	defer dir.Close()
	l := launcher{d, cfg}
	if err := l.lock(ctx, dir); err != nil {
		return nil, err
	}
	reapChildren(cfg.Log)
	return d, l.launch(ctx, !inherited)
}

func (d *Daemon) attachToSupervisor() error {
	unix.CloseOnExec(reportFD)
	current, change, err := d.store.load()
	if err == nil && change == nil {
		return fmt.Errorf("started on trial, but %s has no staged change", d.store)
	}
	d.state, d.supervisor = current, os.NewFile(reportFD, "supervisor")
	d.change.Store(change)
	return err
}

// lock excludes other launchers until dir is closed, and checks that no daemon is running.
func (l launcher) lock(ctx context.Context, dir *os.File) error {
	for deadline := time.Now().Add(lockTimeout); ; time.Sleep(20 * time.Millisecond) {
		err := unix.Flock(int(dir.Fd()), unix.LOCK_EX|unix.LOCK_NB)
		if err != nil {
			err = fmt.Errorf("another daemon is starting in %s: stop it first: %w", l.cfg.Dir, err)
		} else if err = l.cfg.CheckStopped(); err != nil {
			err = errors.Join(err, unix.Flock(int(dir.Fd()), unix.LOCK_UN)) // the running daemon may need to restart
		}
		if err == nil || ctx.Err() != nil || time.Now().After(deadline) {
			return err
		}
	}
}

func (l launcher) launch(ctx context.Context, isInstalled bool) error {
	current, change, err := l.store.load()
	if err != nil {
		return err
	}
	l.state = current
	if isInstalled {
		if change, err = l.yieldToInstalled(change); err != nil {
			return err
		}
	}
	if err := l.execConfirmed(ctx); err != nil {
		return err
	}
	if change != nil {
		if err := l.decide(ctx, change); err != nil {
			return err
		}
		if err := l.execConfirmed(ctx); err != nil {
			return err
		}
		reapChildren(l.cfg.Log) // as PID 1, this process has adopted the children of the daemon on trial
	}
	l.prune()
	return nil
}

// yieldToInstalled discards the binaries that were staged before this one was installed. It returns the change if that
// is still valid.
func (l launcher) yieldToInstalled(change *staged) (*staged, error) {
	upgrading := change != nil && change.Kind == Binary
	if l.state.Binary == "" && !upgrading {
		return change, nil
	}
	installed, err := digestOfFile(ownBinary)
	if err != nil {
		return nil, err
	}
	cause := "another binary was installed as " + l.self.InstalledPath
	if l.state.Binary != "" && l.state.Installed != installed {
		l.state.Binary, l.state.Installed = "", ""
		l.recordUndo(Binary, l.state.Last[Binary].ID, Superseded, cause)
	}
	if upgrading && change.Installed != installed {
		l.recordUndo(Binary, change.ID, Superseded, cause)
		return nil, nil
	}
	return change, nil
}

// execConfirmed replaces the process with the confirmed binary, unless that is running already. If the binary is
// unusable, the running one takes its place. The only error is the cancellation of ctx.
func (l launcher) execConfirmed(ctx context.Context) error {
	if l.state.Binary == "" || l.state.Binary == l.self.Binary {
		return nil
	}
	err := l.store.execBinary(ctx, handover{InstalledPath: l.self.InstalledPath, Binary: l.state.Binary})
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	l.state.Binary = l.self.Binary
	l.recordUndo(Binary, l.state.Last[Binary].ID, RolledBack, "failed to start the upgraded binary: "+err.Error())
	return nil
}

// decide runs a trial and records its outcome. If ctx is canceled, the change stays staged.
func (l launcher) decide(ctx context.Context, change *staged) error {
	failure := l.attempt(ctx, change)
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	if current, still, err := l.store.load(); err == nil && still == nil { // the node has left its cluster
		l.state = current
		return nil
	}
	if failure == nil {
		failure = l.commit(change)
	}
	if failure != nil {
		l.recordUndo(change.Kind, change.ID, RolledBack, failure.Error())
	}
	return nil
}

func (l launcher) attempt(ctx context.Context, change *staged) error {
	if change.Attempts >= maxAttempts {
		return fmt.Errorf("the daemon or the machine was stopped during each of %d attempts", change.Attempts)
	}
	change.Attempts++
	if err := l.store.write(stagedFile, change); err != nil {
		return fmt.Errorf("failed to record the attempt: %w", err)
	}
	l.cfg.Log.Info("starting the daemon on trial", "change", change.Kind, "id", change.ID, "timeout", change.Timeout)
	next, path := l.self, ownBinary
	next.OnTrial, next.OperationKind = true, l.cfg.OperationKind
	if change.Kind == Binary {
		f, err := l.store.openBinary(change.Binary)
		if err != nil {
			return fmt.Errorf("failed to start the new daemon: %w", err)
		}
		defer f.Close()
		next.Binary, path = change.Binary, f.Name()
	}
	return supervise(ctx, path, next, change.Timeout)
}

func (l launcher) commit(change *staged) error {
	next := l.state.withOutcome(change.Kind, change.ID, Confirmed, "")
	next.setup = change.applyTo(next.setup)
	if err := l.store.write(stateFile, next); err != nil {
		return fmt.Errorf("the new daemon was healthy, but recording that failed: %w", err)
	}
	l.state = next
	l.cfg.Log.Info("change confirmed", "change", change.Kind, "id", change.ID)
	return nil
}

// recordUndo records that a change is not in effect. If the disk rejects that, the outcome is kept in memory.
func (l launcher) recordUndo(kind Kind, id string, phase Phase, cause string) {
	l.cfg.Log.Warn("change undone", "change", kind, "id", id, "err", cause)
	l.state = l.state.withOutcome(kind, id, phase, cause)
	err := l.store.write(stateFile, l.state)
	if errors.Is(err, unix.ENOSPC) {
		l.prune()
		err = l.store.write(stateFile, l.state)
	}
	if err != nil {
		l.cfg.Log.Warn("failed to store the outcome of a change", "err", err)
	}
}

func (l launcher) prune() {
	if err := l.store.prune(l.state.Binary); err != nil {
		l.cfg.Log.Warn("failed to delete the files of earlier changes", "err", err)
	}
}

// Run calls run and returns its result. If a change is staged first, Run cancels run and restarts the process, which
// releases all of the daemon's memory, sockets and locks.
func (d *Daemon) Run(ctx context.Context, log *slog.Logger, run func(context.Context) error) error {
	running, stop := context.WithCancel(ctx)
	defer stop()
	done := make(chan error, 1)
	go func() { done <- run(running) }()
	select {
	case err := <-done:
		return err
	case <-d.restart:
	}
	stop()
	var err error
	select {
	case err = <-done:
	case <-time.After(stopTimeout):
		err = fmt.Errorf("the daemon did not stop within %v", stopTimeout)
	}
	if ctx.Err() != nil {
		return err
	}
	if err != nil {
		log.Warn("restarting after an unclean shutdown", "err", err)
	}
	return replaceProcess(ownBinary, d.self)
}

// Delegate replaces the process with the node's upgraded binary, if it has one. It is for commands that open the
// daemon's data, whose format may be too new for the installed binary.
func Delegate(ctx context.Context, nodeDir string) error {
	self, inherited, err := receiveHandover()
	if err != nil || inherited {
		return err
	}
	s := storeIn(nodeDir)
	current, _, err := s.load()
	if err != nil || current.Binary == "" {
		return err
	}
	if installed, err := digestOfFile(ownBinary); err != nil || installed != current.Installed {
		return err
	}
	var dir unix.Stat_t
	if err := unix.Stat(nodeDir, &dir); err != nil {
		return fmt.Errorf("stat %s: %w", nodeDir, err)
	}
	if dir.Uid != 0 && int(dir.Uid) != os.Geteuid() {
		return fmt.Errorf("%s has an upgraded binary, but belongs to user %d: run this command as that user", nodeDir, dir.Uid)
	}
	self.Binary = current.Binary
	return s.execBinary(ctx, self)
}
