package sandbox

import (
	"crypto/sha256"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"google.golang.org/protobuf/proto"

	"muster/offers/protocol"
)

// AnyFramework stands for the only framework that has an executor with a given ID.
const AnyFramework = "*"

// launchFile is in an executor's directory, outside its sandboxes. It lets the agent decide which group may read a
// sandbox for as long as that exists.
const launchFile = "launch"

// findExecutor returns the directory of an executor, or "" if there is not exactly one. The agent's ID may have changed.
func (s *Sandboxes) findExecutor(framework, executor string) string {
	if !IsValidFileName(framework) || !IsValidFileName(executor) {
		return ""
	}
	escape := strings.NewReplacer("*", `\*`, "?", `\?`, "[", `\[`).Replace
	if framework != AnyFramework {
		framework = escape(framework)
	}
	parents, _ := fs.Glob(os.DirFS(s.work), "slaves/*/frameworks/"+framework) // fails only for an invalid pattern
	var found []string
	for _, parent := range parents {
		if dir := filepath.Join(s.work, parent, "executors", executor); isDir(dir) {
			found = append(found, dir)
		}
	}
	if len(found) != 1 {
		return ""
	}
	return found[0]
}

func isDir(name string) bool {
	info, err := os.Lstat(name)
	return err == nil && info.IsDir()
}

// Find returns an executor's sandbox on disk, or "". run is a container ID or "latest".
func (s *Sandboxes) Find(framework, executor, run string) string {
	dir := s.findExecutor(framework, executor)
	if dir == "" || !IsValidFileName(run) {
		return ""
	}
	if target, err := os.Readlink(filepath.Join(dir, "runs", run)); err == nil {
		run = filepath.Base(target)
	}
	if dir = filepath.Join(dir, "runs", run); !isDir(dir) {
		return ""
	}
	return dir
}

// RecordLaunch stores what runs in an executor's sandbox. The file is not synced: without it, access is denied.
func RecordLaunch(sandbox string, launch *protocol.RunTask) error {
	encoded, err := proto.MarshalOptions{AllowPartial: true}.Marshal(launch)
	if err != nil {
		return err
	}
	sum := sha256.Sum256(encoded)
	return os.WriteFile(filepath.Join(sandbox, "..", "..", launchFile), append(sum[:], encoded...), 0o600)
}

// Launch returns what RecordLaunch has stored for an executor, or nil if that is missing or damaged.
func (s *Sandboxes) Launch(framework, executor string) *protocol.RunTask {
	dir := s.findExecutor(framework, executor)
	if dir == "" {
		return nil
	}
	launch := &protocol.RunTask{}
	stored, err := os.ReadFile(filepath.Join(dir, launchFile))
	if err != nil || len(stored) < sha256.Size || sha256.Sum256(stored[sha256.Size:]) != [sha256.Size]byte(stored) ||
		(proto.UnmarshalOptions{AllowPartial: true}).Unmarshal(stored[sha256.Size:], launch) != nil {
		return nil
	}
	return launch
}
