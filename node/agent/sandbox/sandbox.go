package sandbox

import (
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync"

	"muster/isolate"
	"muster/node/agent/limitation"
)

// Sandboxes are those below an agent's work directory. Its methods are called by many goroutines.
type Sandboxes struct {
	work   string
	lookup func(user string) (uid, gid int, err error) // nil: they belong to the daemon's user
	disk   limitation.DiskRules
	log    *slog.Logger
	layout sync.Mutex // of the directories above sandboxes
}

// New returns the sandboxes below work, which become their tasks' users' if lookup is not nil.
func New(work string, lookup func(user string) (uid, gid int, err error), disk limitation.DiskRules, log *slog.Logger) *Sandboxes {
	return &Sandboxes{work: work, lookup: lookup, disk: disk, log: log}
}

// Make makes the sandbox of a container, and the directories that a nested one shares with its parent; done again it
// changes nothing. user "" leaves it to the driver to whom it belongs.
func (s *Sandboxes) Make(spec isolate.Spec, user string) error {
	if spec.Parent != "" {
		return s.makeNested(spec, user)
	}
	_, disk := limitation.SandboxDisk(spec.Resources.Proto())
	return s.makeOutermost(spec.Sandbox, user, disk)
}

// Bound has the file system refuse what is more than so many bytes in a directory, where it can; 0 is not said.
func (s *Sandboxes) Bound(dir string, bytes int64) {
	if err := s.disk.Bound(dir, bytes); err != nil {
		s.log.Warn("disk is not bounded by the file system", "directory", dir, "err", err)
	}
}

// OfExecutor is where the sandbox of an executor's container lies, laid out as Mesos lays it out,
// because tools walk it. Mesos: src/slave/paths.cpp.
func (s *Sandboxes) OfExecutor(agent, framework, executor, container string) string {
	return filepath.Join(s.work, "slaves", agent, "frameworks", framework, "executors", executor, "runs", container)
}

// OfStandalone is where the sandbox of a standalone container lies.
func (s *Sandboxes) OfStandalone(container string) string {
	return filepath.Join(s.work, "containers", container)
}

// Nested is where the sandbox of a container lies that is nested in the one whose sandbox is parent.
func Nested(parent, container string) string { return filepath.Join(parent, "containers", container) }

// FileName tells whether id may be the name of a directory.
func FileName(id string) bool {
	return id != "" && id != "." && id != ".." && len(id) <= 255 &&
		!strings.ContainsFunc(id, func(r rune) bool { return r == '/' || r == '\\' || r < 0x20 || r == 0x7f })
}

func (s *Sandboxes) makeOutermost(dir, user string, disk int64) error {
	if err := s.makeDir(dir); err != nil {
		return fmt.Errorf("make sandbox: %w", err)
	}
	s.Bound(dir, disk) // before anything is in it
	root, err := os.OpenRoot(dir)
	if err != nil {
		return fmt.Errorf("make sandbox: %w", err)
	}
	defer root.Close()
	return s.fill(root, ".", user)
}

// makeDir makes the directory of a sandbox and, if it is one of an executor's runs, points
// "latest" at it, while no directory above it is removed as empty.
func (s *Sandboxes) makeDir(dir string) error {
	s.layout.Lock()
	defer s.layout.Unlock()
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	if filepath.Base(filepath.Dir(dir)) != "runs" {
		return nil
	}
	return linkLatest(dir)
}

// linkLatest points runs/latest at dir.
func linkLatest(dir string) error {
	latest := filepath.Join(filepath.Dir(dir), "latest")
	if to, err := os.Readlink(latest); err == nil && to == filepath.Base(dir) {
		return nil
	}
	tmp := dir + ".latest"
	if err := os.Remove(tmp); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if err := os.Symlink(filepath.Base(dir), tmp); err != nil {
		return err
	}
	return os.Rename(tmp, latest)
}

// makeNested: the sandbox that it lies in belongs to others, who may have put links in its way.
func (s *Sandboxes) makeNested(spec isolate.Spec, user string) error {
	root, err := spec.OpenSandbox(spec.ParentSandbox)
	if err != nil {
		return fmt.Errorf("make sandbox: %w", err)
	}
	defer root.Close()
	inside := Nested("", filepath.Base(spec.Sandbox))
	if err := root.MkdirAll(inside, 0o755); err != nil {
		return fmt.Errorf("make sandbox: %w", err)
	}
	if err := s.fill(root, inside, user); err != nil {
		return err
	}
	return s.makeShares(spec, user)
}

// fill makes the files that take a command's output in the sandbox dir below root, and gives all
// to user.
func (s *Sandboxes) fill(root *os.Root, dir, user string) error {
	all := []string{dir}
	for _, name := range []string{"stdout", "stderr"} {
		// Excluding also what a task that runs already has put in its place, a link out of the sandbox for one.
		f, err := root.OpenFile(filepath.Join(dir, name), os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o644)
		if err == nil {
			err = f.Close()
		}
		if err != nil && !errors.Is(err, fs.ErrExist) {
			return fmt.Errorf("make sandbox: %w", err)
		}
		all = append(all, filepath.Join(dir, name))
	}
	if s.driverGives(user) {
		return nil
	}
	if err := s.give(root, user, all...); err != nil {
		return err
	}
	return root.Chmod(dir, 0o750)
}

// driverGives tells whether it is for the driver to say whose a sandbox is: nobody switches users,
// or only an image knows this one.
func (s *Sandboxes) driverGives(user string) bool { return s.lookup == nil || user == "" }

// give makes user the owner of paths below root.
func (s *Sandboxes) give(root *os.Root, user string, paths ...string) error {
	if s.driverGives(user) {
		return nil
	}
	uid, gid, err := s.lookup(user)
	if err != nil {
		// Clients of Mesos recognize this failure by the text "No such user 'NAME'".
		return fmt.Errorf("prepare sandbox: No such user '%s' on this node: %w", user, err)
	}
	for _, p := range paths {
		if err := root.Lchown(p, uid, gid); err != nil {
			return fmt.Errorf("give %s to user %q: %w", filepath.Join(root.Name(), p), user, err)
		}
	}
	return nil
}

// LinkTask makes the sandbox of a pod's task known by the task's ID, too, as tools
// look for it. Mesos: src/launcher/default_executor.cpp, tasks/<task> below the executor's.
func LinkTask(spec isolate.Spec, task string) error {
	root, err := spec.OpenSandbox(spec.ParentSandbox)
	if err != nil {
		return fmt.Errorf("link sandbox: %w", err)
	}
	defer root.Close()
	if err := root.MkdirAll("tasks", 0o755); err != nil {
		return fmt.Errorf("link sandbox: %w", err)
	}
	link, to := filepath.Join("tasks", task), filepath.Join("..", Nested("", filepath.Base(spec.Sandbox)))
	if there, err := root.Readlink(link); err == nil && there == to {
		return nil
	}
	if err := root.Remove(link); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("link sandbox: %w", err)
	}
	if err := root.Symlink(to, link); err != nil {
		return fmt.Errorf("link sandbox: %w", err)
	}
	return nil
}
