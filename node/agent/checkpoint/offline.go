package checkpoint

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
)

// Dir returns the journal's directory in an agent's work directory.
func Dir(workDir string) string { return filepath.Join(workDir, "checkpoint") }

// Read returns the state in the journal in dir. It writes nothing, and an agent may be running.
func Read(dir string) (*State, error) {
	b, err := os.ReadFile(filepath.Join(dir, "journal"))
	if err != nil {
		return nil, err
	}
	s := NewState(0)
	if _, err := replay(b, s); err != nil {
		return nil, fmt.Errorf("checkpoint %s: %w", dir, err)
	}
	return s, nil
}

// ResetTerm lets a stopped agent accept the leaders of another cluster, whose terms may be lower. It leaves a damaged
// journal to the agent, which reports it.
func ResetTerm(dir string) error {
	err := rewrite(dir, func(s *State) *State {
		s.Agent.Term = nil
		return s
	})
	if errors.Is(err, ErrCorrupt) {
		return nil
	}
	return err
}

// KeepOnlyVolumes drops all state of a stopped agent except for its reservations and volumes.
func KeepOnlyVolumes(dir string) error {
	return rewrite(dir, func(old *State) *State {
		s := NewState(0)
		s.Converted = old.Converted
		return s
	})
}

func rewrite(dir string, change func(*State) *State) error {
	if _, err := os.Stat(dir); errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	j, s, err := Open(Config{Dir: dir}, nil)
	if err != nil {
		return err
	}
	b := []byte(magic)
	for _, r := range change(s).Records() {
		if b, err = appendFrame(b, r); err != nil {
			return errors.Join(err, j.Close())
		}
	}
	return errors.Join(replaceFile(j.path, b), j.Close())
}
