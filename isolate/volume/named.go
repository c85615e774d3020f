package volume

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"

	"muster/isolate"
)

// volumeName matches the volume names that Docker allows. The maximum length is checked separately, because compiling a
// counted repetition in the pattern would add a millisecond to every start of muster.
var volumeName = regexp.MustCompile(`^[a-zA-Z0-9][a-zA-Z0-9_.-]+$`)

const maxName = 255

func checkVolumeName(name string) error {
	if len(name) > maxName || !volumeName.MatchString(name) {
		return fmt.Errorf("%q is not a valid volume name", name)
	}
	return nil
}

// namedVolume returns a volume of Docker's local driver: a directory on this node that is created on first use and
// then persists. mesos-compose, mesos-m3s and Airflow's provider use such volumes.
func (s *Step) namedVolume(name string) (isolate.Volume, error) {
	if s.local == "" {
		return isolate.Volume{}, fmt.Errorf("volume %q uses Docker's local driver, but local_volumes is not set on this node", name)
	}
	if err := checkVolumeName(name); err != nil {
		return isolate.Volume{}, err
	}
	dir := filepath.Join(s.local, name)
	err := os.MkdirAll(s.local, 0o700)
	if err == nil {
		err = os.Mkdir(dir, 0o700)
	}
	switch {
	case err == nil:
		err = os.Chmod(dir, 0o777|fs.ModeSticky) // like /tmp, writable by whichever user the image runs as
	case errors.Is(err, fs.ErrExist):
		err = nil
	}
	if err != nil {
		return isolate.Volume{}, fmt.Errorf("create volume %s: %w", name, err)
	}
	return isolate.Volume{Source: dir}, nil
}
