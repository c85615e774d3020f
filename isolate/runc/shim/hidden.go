//go:build cgo

package shim

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"

	"muster/isolate/runc/state"
)

// hiddenIn returns the hidden paths that would become visible by mounting source. The results are relative to source.
// It is an error if source itself lies inside a hidden directory, unless the mount's Within directory lies there too.
func hiddenIn(source *os.File, m state.Mount, hidden []string) ([]string, error) {
	if m.Within == "" {
		return nil, nil // the source was not chosen by a task
	}
	real, err := os.Readlink("/proc/self/fd/" + strconv.Itoa(int(source.Fd())))
	if err != nil {
		return nil, err
	}
	var below []string
	for _, dir := range hidden {
		switch {
		case isWithin(real, dir) && !isWithin(m.Within, dir):
			return nil, fmt.Errorf("%s is inside %s, which is hidden from containers", m.Source, dir)
		case isWithin(dir, real) && dir != real:
			below = append(below, strings.TrimPrefix(dir, real))
		}
	}
	return below, nil
}

// isWithin reports whether path is dir or is inside it.
func isWithin(path, dir string) bool {
	return path == dir || strings.HasPrefix(path, strings.TrimSuffix(dir, "/")+"/")
}

// cover hides target, if it exists, by mounting an empty directory or an empty file over it.
func (s *stager) cover(p mountBase, target string) error {
	on, err := p.open(target)
	if err != nil {
		return ignoreAbsent(err)
	}
	info, err := on.Stat()
	if err := errors.Join(err, on.Close()); err != nil {
		return err
	}
	var path string
	if info.IsDir() {
		path = s.scratch()
		s.mount("tmpfs", path, 0, "mode=755,size=64k,nr_inodes=64")
	} else {
		path = s.emptyFile()
	}
	if s.err != nil {
		return s.err
	}
	empty, err := openPath(unix.AT_FDCWD, path, 0)
	if err != nil {
		return err
	}
	defer empty.Close()
	return s.mountBelow(p, empty, state.Mount{Source: path}, target, nil)
}

// emptyFile returns the path of an empty file.
func (s *stager) emptyFile() string {
	path := filepath.Join(filepath.Dir(s.root), "nothing")
	if s.err == nil {
		s.recordError(touch(path), "empty file")
	}
	return path
}

func ignoreAbsent(err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}
