package accesslog

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"

	"muster/isolate/logs"
	"muster/node/netmap"
)

const (
	fileName     = "access.log"
	rotatedFiles = 9
	minFileSize  = 4 << 10 // rotation moves whole blocks
	diskDivisor  = 20      // the logs use at most this fraction of their file system
)

// Dir returns the directory of all access logs, given that of the ingress.
func Dir(ingressDir string) string { return filepath.Join(ingressDir, "access-logs") }

// dirName returns the name of a service's directory. The hash keeps it unique, however long the ID is.
func dirName(service string) string {
	sum := sha256.Sum256([]byte(service))
	return fmt.Sprintf("%.100s-%x", strings.ReplaceAll(strings.TrimPrefix(service, "/"), "/", "_"), sum[:16])
}

// store owns the files. They are rotated like the output of a task, so that positions survive a rotation.
type store struct {
	dir     string
	budget  budget
	rotator *logs.Rotator
	shares  map[string]int64 // by service ID
}

func (s *store) limit(service string) logs.Limit {
	return logs.Limit{Size: max(s.shares[service]/(rotatedFiles+1), minFileSize), Keep: rotatedFiles}
}

// lock opens a service's directory, and excludes other proxy processes from it until it is closed.
func (s *store) lock(service string) (*os.File, error) {
	dir, err := os.Open(filepath.Join(s.dir, dirName(service)))
	if err != nil {
		return nil, err
	}
	if err := unix.Flock(int(dir.Fd()), unix.LOCK_EX); err != nil {
		dir.Close()
		return nil, fmt.Errorf("lock %s: %w", dir.Name(), err)
	}
	return dir, nil
}

// write appends lines to a service's log, and returns the number of bytes that it has stored.
func (s *store) write(service string, lines []byte) (int, error) {
	dir, err := s.lock(service)
	if errors.Is(err, fs.ErrNotExist) {
		dir, err = s.create(service)
	}
	if err != nil {
		return 0, err
	}
	defer dir.Close()

	// A log that could not be rotated must not grow.
	if err := s.rotateIfFull(dir, service); err != nil {
		return 0, err
	}
	n, err := appendLines(filepath.Join(dir.Name(), fileName), lines)
	if err != nil {
		return n, err
	}
	return n, s.rotateIfFull(dir, service)
}

// create does not create the ingress's own directory, which is missing only if the ingress has been removed.
func (s *store) create(service string) (*os.File, error) {
	for _, dir := range []string{s.dir, filepath.Join(s.dir, dirName(service))} {
		if err := os.Mkdir(dir, 0o700); err != nil && !errors.Is(err, fs.ErrExist) {
			return nil, err
		}
	}
	return s.lock(service)
}

func (s *store) rotateIfFull(dir *os.File, service string) error {
	limit := s.limit(service)
	if logs.StoredBytes(dir, fileName) < limit.Size {
		return nil
	}
	return s.rotator.Rotate(dir, fileName, limit)
}

// appendLines leaves only whole lines in the file, even if the disk fills up.
func appendLines(path string, lines []byte) (int, error) {
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o600)
	if err != nil {
		return 0, err
	}
	defer f.Close()

	n, err := f.Write(lines)
	whole := bytes.LastIndexByte(lines[:n], '\n') + 1
	if whole == n {
		return n, err
	}
	info, cutErr := f.Stat()
	if cutErr == nil {
		cutErr = f.Truncate(info.Size() - int64(n-whole))
	}
	return whole, errors.Join(err, cutErr)
}

// reconcile deletes the logs of the services that no longer exist, and divides the disk budget among the others. A
// service keeps its log when it loses its routes.
func (s *store) reconcile(m *netmap.Map) error {
	entries, err := os.ReadDir(s.dir)
	if errors.Is(err, fs.ErrNotExist) {
		err = nil
	}
	errs := []error{err}
	unclaimed := map[string]bool{}
	for _, entry := range entries {
		unclaimed[entry.Name()] = true
	}

	var owners []*netmap.Service
	for _, service := range m.Services {
		hasFiles := false
		if len(unclaimed) > 0 {
			name := dirName(service.ID)
			hasFiles = unclaimed[name]
			delete(unclaimed, name)
		}
		if hasFiles || isLogged(service) {
			owners = append(owners, service)
		}
	}

	// A missing or partial map does not show that a service has been deleted.
	if m.Self != "" && m.Scope == nil {
		for name := range unclaimed {
			errs = append(errs, os.RemoveAll(filepath.Join(s.dir, name)))
		}
	}

	previous := s.shares
	s.shares = s.availableBudget().divide(owners)
	for service, share := range s.shares {
		if before, known := previous[service]; !known || share < before {
			errs = append(errs, s.trim(service))
		}
	}
	return errors.Join(errs...)
}

// availableBudget lowers the budget on a small file system.
func (s *store) availableBudget() budget {
	available := s.budget
	var stat unix.Statfs_t
	if unix.Statfs(filepath.Dir(s.dir), &stat) == nil && stat.Blocks > 0 {
		available.node = min(available.node, int64(stat.Blocks)*int64(stat.Bsize)/diskDivisor)
	}
	return available
}

// trim deletes the oldest lines of a log that exceeds its share. It does not wait for a rotation, because the service
// may get no further requests.
func (s *store) trim(service string) error {
	dir, err := s.lock(service)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	defer dir.Close()

	errs := []error{s.rotateIfFull(dir, service)}
	remaining := s.limit(service).Size * rotatedFiles
	for n := 1; n <= rotatedFiles; n++ {
		name := fmt.Sprintf("%s.%d", fileName, n)
		size := logs.StoredBytes(dir, name)
		remaining -= size
		switch {
		case size == 0 || remaining >= 0:
			continue
		case n == 1: // the file also records the position in the log
			errs = append(errs, os.Truncate(filepath.Join(dir.Name(), name), 0))
		default:
			errs = append(errs, os.Remove(filepath.Join(dir.Name(), name)))
		}
	}
	return errors.Join(errs...)
}
