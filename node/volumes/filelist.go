package volumes

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"strings"

	"muster/node/agent/volume"
	"muster/node/volumes/mirror"
)

// Each volume of a standby copy has a file list next to the journals. It only names damaged files, so neither a pass
// nor a verdict depends on it.

const unfinishedSuffix = ".new"

func (s *Server) fileListPath(v volume.Volume) string {
	return strings.TrimSuffix(s.journalPath(v), ".journal") + ".files"
}

func (s *Server) removeFileList(v volume.Volume) (err error) {
	for _, name := range []string{s.fileListPath(v), s.fileListPath(v) + unfinishedSuffix} {
		if _, statErr := os.Lstat(name); !errors.Is(statErr, fs.ErrNotExist) { // on a read-only disk, Remove would fail
			err = errors.Join(err, os.Remove(name))
		}
	}
	return err
}

// readFileList calls use with the list of the nth volume, which must be that of the pass in its state.
func (set *copySet) readFileList(n int, use func(*mirror.FileList) error) error {
	file, err := os.Open(set.server.fileListPath(set.volumes[n]))
	if err != nil {
		return err
	}
	defer file.Close()

	list, err := mirror.OpenFileList(file)
	if err != nil {
		return err
	}
	if state := set.states[n]; list.Digests != (mirror.Digests{Metadata: state.Digest, Content: state.Content}) {
		return errors.New("the file list is from another pass")
	}
	return use(list)
}

func (set *copySet) writeFileList(
	ctx context.Context, n int, previous *mirror.FileList, written mirror.WrittenChunks,
) error {
	name := set.server.fileListPath(set.volumes[n])
	file, err := os.OpenFile(name+unfinishedSuffix, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	defer file.Close()

	err = set.replicas[n].WriteFileList(ctx, writerFunc(func(data []byte) (int, error) {
		if err := set.server.checkHeadroom(path.Dir(name), int64(len(data))); err != nil {
			return 0, err
		}
		return file.Write(data)
	}), previous, written)
	if err == nil {
		err = file.Sync()
	}
	if err != nil {
		return errors.Join(err, os.Remove(file.Name()))
	}
	return os.Rename(file.Name(), name)
}

// updateFileLists follows the application of a journal, and precedes the update of the states.
func (set *copySet) updateFileLists(ctx context.Context, journal mirror.Journal) error {
	written, err := journal.WrittenChunks(len(set.volumes))
	if err != nil {
		return err
	}
	for n, r := range set.replicas {
		err = errors.Join(err, set.readFileList(n, func(previous *mirror.FileList) error {
			if previous.Digests == r.Digests {
				return nil
			}
			return set.writeFileList(ctx, n, previous, written[n])
		}))
	}
	return err
}

// createFileLists reads the volumes that have no current list. It returns an error only if one of them is damaged.
func (set *copySet) createFileLists(ctx context.Context) error {
	for n, v := range set.volumes {
		if set.readFileList(n, func(*mirror.FileList) error { return nil }) == nil {
			continue
		}
		err := set.writeFileList(ctx, n, &mirror.FileList{}, nil)
		if isDamage(err) {
			return errors.Join(err, set.markDamaged(""))
		}
		if err != nil && ctx.Err() == nil {
			set.server.cfg.Log.Warn("failed to list the files of a standby copy", "volume_id", v.ID(), "err", err)
		}
	}
	return nil
}

// These limits keep a description of damage within an extended attribute.
const (
	maxNamedFiles = 3
	maxNameLength = 120 // bytes
)

// nameDamagedFiles describes the first files that differ from the lists. It returns "" if it finds none.
func (set *copySet) nameDamagedFiles(ctx context.Context) string {
	var named []string
	var more int
	for n, r := range set.replicas {
		report := func(name, problem string) {
			if len(named) == maxNamedFiles {
				more++
				return
			}
			name = path.Join(set.paths[n], name)
			if len(name) > maxNameLength {
				name = "..." + name[len(name)-maxNameLength:]
			}
			named = append(named, fmt.Sprintf("%q %s", name, problem))
		}
		err := set.readFileList(n, func(list *mirror.FileList) error { return list.Compare(ctx, r.Root, report) })
		if ctx.Err() != nil {
			return ""
		}
		if err != nil {
			set.server.cfg.Log.Warn("failed to compare a standby copy with its file list",
				"volume_id", set.volumes[n].ID(), "err", err)
		}
	}

	if more > 0 {
		named = append(named, fmt.Sprintf("and %d more", more))
	}
	return strings.Join(named, ", ")
}
