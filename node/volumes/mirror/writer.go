package mirror

import (
	"errors"
	"os"
	"path"
	"sync"

	"golang.org/x/sys/unix"

	"muster/node/volumes/tree"
)

// ErrMismatch means that the copy differs from the data that the source has sent.
var ErrMismatch = errors.New("verification failed: the copy differs from the source")

var errProtocol = errors.New("unexpected message from the other node")

type extent struct{ Offset, Length int64 }

// writer applies changes to a copy.
type writer struct {
	// CheckSpace can stop the writing of zeros on a file system that cannot punch holes.
	CheckSpace func() error
	// Admit is called before an entry is created, and can reject it.
	Admit func(*tree.Entry) error

	tree        tree.Writer
	temporary   bool                   // disables early writeback, for a copy that is never synced
	unsynced    map[string]bool        // paths that have changed since the last Sync; nil if there are too many to list
	directories map[string]*tree.Entry // their metadata is set last, because their entries change their times

	entry     *tree.Entry // the regular file that is being written
	content   *os.File
	unflushed int64          // bytes written to content since its writeback was last started
	writeback sync.WaitGroup // must finish before content is closed
}

// maxSyncedSingly is the number of changed paths above which it is faster to flush the whole file system.
const maxSyncedSingly = 200

func (w *writer) markUnsynced(at string) {
	if len(w.unsynced) >= maxSyncedSingly {
		w.unsynced = nil
	}
	if w.unsynced != nil {
		w.unsynced[at], w.unsynced[path.Dir(at)] = true, true
	}
}

// Sync makes the copy durable.
func (w *writer) Sync() (err error) {
	if w.unsynced == nil {
		err = w.tree.SyncAll()
	}
	for at := range w.unsynced {
		err = errors.Join(err, w.tree.Sync(at))
	}
	w.unsynced = map[string]bool{}
	return err
}

func (w *writer) checkExtent(x extent) error {
	if w.content == nil || x.Offset < 0 || x.Length <= 0 || x.Length > w.entry.Size-x.Offset {
		return errProtocol
	}
	return nil
}

func (w *writer) make(e *tree.Entry) (err error) {
	if err := w.closeFile(); err != nil {
		return err
	}
	if err := w.Admit(e); err != nil {
		return err
	}
	if e.Type() == unix.S_IFREG {
		if w.content, err = w.tree.CreateFile(e); err != nil {
			return err
		}
		w.entry, w.unflushed = e, 0
		w.markUnsynced(e.Path)
		return w.content.Truncate(e.Size)
	}

	if err := w.tree.Create(e); err != nil {
		return err
	}
	if e.Type() == unix.S_IFDIR {
		w.directories[e.Path] = e
		return nil
	}
	w.markUnsynced(e.Path)
	_, err = w.tree.SetMetadata(e)
	return err
}

// close releases the file that a failed pass has left open.
func (w *writer) close() {
	if w.content != nil {
		w.writeback.Wait()
		w.content.Close()
	}
}

func (w *writer) closeFile() error {
	if w.content == nil {
		return nil
	}
	w.writeback.Wait()
	closeErr := w.content.Close()
	w.content = nil
	_, err := w.tree.SetMetadata(w.entry)
	return errors.Join(closeErr, err)
}

func (w *writer) remove(at string) error {
	w.markUnsynced(path.Dir(at))
	if err := w.closeFile(); err != nil {
		return err
	}
	return w.tree.Remove(at)
}

// writebackInterval is the number of bytes after which the disk starts to write, so that Sync has little left to do.
const writebackInterval = 16 << 20

func (w *writer) writeAt(data []byte, offset int64) error {
	if err := w.checkExtent(extent{offset, int64(len(data))}); err != nil {
		return err
	}
	if _, err := w.content.WriteAt(data, offset); err != nil {
		return err
	}
	if w.unflushed += int64(len(data)); w.unflushed >= writebackInterval && !w.temporary {
		w.startWriteback()
	}
	return nil
}

// startWriteback works in the background, because even submitting the writes takes long enough to stall the source.
func (w *writer) startWriteback() {
	w.writeback.Wait()
	w.unflushed = 0

	fd := int(w.content.Fd())
	w.writeback.Go(func() {
		_ = unix.SyncFileRange(fd, 0, 0, unix.SYNC_FILE_RANGE_WRITE) // Sync reports disk errors
	})
}

func (w *writer) zero(x extent) error {
	if err := w.checkExtent(x); err != nil {
		return err
	}
	err := unix.Fallocate(int(w.content.Fd()), unix.FALLOC_FL_PUNCH_HOLE|unix.FALLOC_FL_KEEP_SIZE, x.Offset, x.Length)
	if !errors.Is(err, unix.EOPNOTSUPP) {
		return err
	}
	return w.writeZeros(x)
}

func (w *writer) writeZeros(x extent) error {
	zeros := make([]byte, min(chunkSize, x.Length))
	for done := int64(0); done < x.Length; done += chunkSize {
		if err := w.CheckSpace(); err != nil {
			return err
		}
		if _, err := w.content.WriteAt(zeros[:min(chunkSize, x.Length-done)], x.Offset+done); err != nil {
			return err
		}
	}
	return nil
}
