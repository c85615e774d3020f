//go:build linux

package archive

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"

	"muster/node/volumes/tree"
)

// ErrChanged means that an archive would be inconsistent.
var ErrChanged = errors.New("the volume changed while it was being read")

// WriteIfUnchanged is like Write for trees that may be in use. After ErrChanged, the output cannot be restored.
func WriteIfUnchanged(ctx context.Context, out io.Writer, m Manifest, trees []Tree) error {
	before, err := fingerprint(ctx, trees)
	if err != nil {
		return err
	}
	for _, t := range trees { // a write to a mapped page changes the file's times only if the page was clean
		// A failing disk must still be readable.
		_ = tree.Writer{Root: t.Root}.SyncAll()
	}
	delayed := &delayedWriter{out: out}
	writeErr := Write(ctx, delayed, m, trees, &Progress{})
	after, err := fingerprint(ctx, trees)
	if err == nil && after != before {
		return ErrChanged
	}
	if err := errors.Join(writeErr, err); err != nil {
		return err
	}
	_, err = out.Write(delayed.last)
	return err
}

func fingerprint(ctx context.Context, trees []Tree) (string, error) {
	sum := sha256.New()
	for _, t := range trees {
		if err := tree.Walk(ctx, t.Root, func(f *tree.WalkEntry) error {
			_, err := fmt.Fprintln(sum, f.Path, f.Inode, f.Size, f.Changed)
			return err
		}); err != nil {
			return "", err
		}
	}
	return string(sum.Sum(nil)), nil
}

// delayedWriter holds back the last write, which has the archive's checksum.
type delayedWriter struct {
	out  io.Writer
	last []byte
}

func (w *delayedWriter) Write(p []byte) (int, error) {
	if len(p) == 0 {
		return 0, nil
	}
	if _, err := w.out.Write(w.last); err != nil {
		return 0, err
	}
	w.last = append(w.last[:0], p...)
	return len(p), nil
}
