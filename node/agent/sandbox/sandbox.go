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

// Sandboxes manages the sandboxes under an agent's work directory. It is safe for concurrent use.
type Sandboxes struct {
	work   string
	lookup func(user string) (uid, gid int, err error) // if nil, sandboxes belong to the daemon's user
	disk   limitation.DiskRules
	log    *slog.Logger
	layout sync.Mutex // guards the parent directories of sandboxes
}

// New returns a manager for the sandboxes under work. If lookup is not nil, each sandbox is owned by its task's user.
func New(work string, lookup func(user string) (uid, gid int, err error), disk limitation.DiskRules, log *slog.Logger) *Sandboxes {
	return &Sandboxes{work: work, lookup: lookup, disk: disk, log: log}
}

// Create creates a container's sandbox, and the directories that a nested container shares with its parent. It is
// idempotent. If user is "", the driver sets the owner.
func (s *Sandboxes) Create(spec isolate.Spec, user string) error {
	if spec.Parent != "" {
		return s.makeNested(spec, user)
	}
	_, disk := limitation.SandboxDisk(spec.Resources.Proto())
	return s.makeOutermost(spec.Sandbox, user, disk)
}

// SetQuota sets a quota of the given size on dir if the file system supports it. 0 means no limit.
func (s *Sandboxes) SetQuota(dir string, bytes int64) {
	if err := s.disk.SetQuota(dir, bytes); err != nil {
		s.log.Warn("disk limit is not enforced by the file system", "directory", dir, "err", err)
	}
}

// ExecutorPath returns the sandbox path of an executor's container. It uses Mesos's layout, because tools depend on it.
// Mesos: src/slave/paths.cpp.
func (s *Sandboxes) ExecutorPath(agent, framework, executor, container string) string {
	return filepath.Join(s.work, "slaves", agent, "frameworks", framework, "executors", executor, "runs", container)
}

// StandalonePath returns the sandbox path of a standalone container.
func (s *Sandboxes) StandalonePath(container string) string {
	return filepath.Join(s.work, "containers", container)
}

// NestedPath returns the sandbox path of a nested container, given its parent's sandbox.
func NestedPath(parent, container string) string {
	return filepath.Join(parent, "containers", container)
}

// IsValidFileName reports whether id is safe to use as a directory name.
func IsValidFileName(id string) bool {
	return id != "" && id != "." && id != ".." && len(id) <= 255 &&
		!strings.ContainsFunc(id, func(r rune) bool { return r == '/' || r == '\\' || r < 0x20 || r == 0x7f })
}

func (s *Sandboxes) makeOutermost(dir, user string, disk int64) error {
	if err := s.makeDir(dir); err != nil {
		return fmt.Errorf("create sandbox: %w", err)
	}
	s.SetQuota(dir, disk) // set the quota while the directory is still empty
	root, err := os.OpenRoot(dir)
	if err != nil {
		return fmt.Errorf("create sandbox: %w", err)
	}
	defer root.Close()
	return s.populate(root, ".", user)
}

// makeDir creates a sandbox directory. For an executor, it also points the "latest" link at the new sandbox. It holds
// the layout lock, so that garbage collection cannot delete an empty parent directory concurrently.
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
	if err := os.Symlink(filepath.Base(dir), latest); !errors.Is(err, fs.ErrExist) {
		return err // the executor's first run
	}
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

// makeNested creates the sandbox of a nested container. It must guard against symbolic links in the path, because other
// containers can write to the parent's sandbox.
func (s *Sandboxes) makeNested(spec isolate.Spec, user string) error {
	root, err := spec.OpenSandbox(spec.ParentSandbox)
	if err != nil {
		return fmt.Errorf("create sandbox: %w", err)
	}
	defer root.Close()
	inside := NestedPath("", filepath.Base(spec.Sandbox))
	if err := root.MkdirAll(inside, 0o755); err != nil {
		return fmt.Errorf("create sandbox: %w", err)
	}
	if err := s.populate(root, inside, user); err != nil {
		return err
	}
	return s.makeShares(spec, user)
}

// populate creates the files stdout and stderr in a sandbox, and makes the given user the owner of the sandbox and both
// files.
func (s *Sandboxes) populate(root *os.Root, dir, user string) error {
	all := []string{dir}
	for _, name := range []string{"stdout", "stderr"} {
		// O_EXCL keeps the call from opening anything that a running task has put at this path, such as a link that
		// leads out of the sandbox.
		f, err := root.OpenFile(filepath.Join(dir, name), os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o644)
		if err == nil {
			err = f.Close()
		}
		if err != nil && !errors.Is(err, fs.ErrExist) {
			return fmt.Errorf("create sandbox: %w", err)
		}
		all = append(all, filepath.Join(dir, name))
	}
	if s.driverSetsOwner(user) {
		return nil
	}
	if err := s.chown(root, user, all...); err != nil {
		return err
	}
	return root.Chmod(dir, 0o750)
}

// driverSetsOwner reports whether setting a sandbox's owner is left to the container driver. That is the case if user
// switching is off, or if the user exists only in the image.
func (s *Sandboxes) driverSetsOwner(user string) bool { return s.lookup == nil || user == "" }

// chown makes user the owner of paths under root.
func (s *Sandboxes) chown(root *os.Root, user string, paths ...string) error {
	if s.driverSetsOwner(user) {
		return nil
	}
	uid, gid, err := s.lookup(user)
	if err != nil {
		// Keep the text "No such user 'NAME'", because Mesos clients use it to recognize this failure.
		return fmt.Errorf("prepare sandbox: No such user '%s' on this node: %w", user, err)
	}
	for _, p := range paths {
		if err := root.Lchown(p, uid, gid); err != nil {
			return fmt.Errorf("change owner of %s to user %q: %w", filepath.Join(root.Name(), p), user, err)
		}
	}
	return nil
}

// LinkTask creates the link tasks/<task ID> in a pod's sandbox, pointing to the task's sandbox. Tools written for Mesos
// expect this link. Mesos: src/launcher/default_executor.cpp.
func LinkTask(spec isolate.Spec, task string) error {
	root, err := spec.OpenSandbox(spec.ParentSandbox)
	if err != nil {
		return fmt.Errorf("link sandbox: %w", err)
	}
	defer root.Close()
	if err := root.MkdirAll("tasks", 0o755); err != nil {
		return fmt.Errorf("link sandbox: %w", err)
	}
	link, to := filepath.Join("tasks", task), filepath.Join("..", NestedPath("", filepath.Base(spec.Sandbox)))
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
