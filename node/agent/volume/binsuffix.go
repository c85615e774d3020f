package volume

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"muster/isolate/lib/durable"
)

// binSuffixFile has a copy of records.BinSuffix, so that the trash of MOUNT disks survives the loss of RecordsFile.
const binSuffixFile = "trash-suffix"

func (s *Store) saveBinSuffix() {
	s.saveOrWarn()
	if err := durable.WriteFile(filepath.Join(s.cfg.WorkDir, binSuffixFile), []byte(s.records.BinSuffix), 0o600); err != nil {
		s.cfg.Log.Warn("failed to record the name of the trash", "err", err)
	}
}

func readBinSuffix(work string) (string, error) {
	text, err := os.ReadFile(filepath.Join(work, binSuffixFile))
	if errors.Is(err, fs.ErrNotExist) {
		err = nil
	}
	return string(text), err
}
