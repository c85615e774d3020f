package service

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"os"

	"muster/isolate/lib/magic"
	"muster/node/volumes/archive"
)

// convertPlainTar replaces a tar or tar.gz file with a temporary backup.
func (a *archiveFile) convertPlainTar() error {
	a.buffered = bufio.NewReaderSize(a.File, archive.HeadSize)
	head, err := a.buffered.Peek(magic.HeadSize)
	if err != nil && err != io.EOF {
		return err
	}
	if !archive.IsPlainTar(head) {
		return nil
	}
	converted, err := os.CreateTemp("", "muster-restore-")
	if err != nil {
		return err
	}
	defer a.File.Close()
	a.File, a.temporary = converted, os.Remove(converted.Name()) != nil // Windows cannot remove an open file
	a.size, err = archive.ConvertTar(converted, a.buffered)
	if err != nil {
		return fmt.Errorf("failed to convert the tar file: %w", err)
	}
	_, err = a.Seek(0, io.SeekStart) // switches the buffer to the new file
	return err
}

func (a *archiveFile) Read(p []byte) (int, error) { return a.buffered.Read(p) }

func (a *archiveFile) Seek(offset int64, whence int) (int64, error) {
	position, err := a.File.Seek(offset, whence)
	if err == nil {
		a.buffered.Reset(a.File)
	}
	return position, err
}

func (a *archiveFile) Close() error {
	if a.temporary {
		return errors.Join(a.File.Close(), os.Remove(a.File.Name()))
	}
	return a.File.Close()
}
