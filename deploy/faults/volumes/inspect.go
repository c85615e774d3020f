package main

import (
	"archive/tar"
	"bytes"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/klauspost/compress/zstd"

	"muster/deploy/faults/oracle"
)

// walk visits a tree that may change concurrently.
func walk(root string, visit func(path string, entry fs.DirEntry) error) error {
	return filepath.WalkDir(root, func(path string, entry fs.DirEntry, err error) error {
		if err == nil {
			err = visit(path, entry)
		}
		if errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		return err
	})
}

// scanDisk adds the writes in all volumes on a disk to found, whether they are in use, retained or in the trash.
func scanDisk(dir string, found oracle.Data) error {
	return walk(dir, func(path string, entry fs.DirEntry) error {
		if session, ok := strings.CutSuffix(entry.Name(), ".writes"); ok {
			text, err := os.ReadFile(path)
			found.Merge(oracle.Data{session: bytes.Count(text, []byte("x"))})
			return err
		}
		if strings.HasSuffix(path, "@seed") {
			files, err := os.ReadDir(path)
			found.Merge(oracle.Data{entry.Name(): len(files)})
			return err
		}
		return nil
	})
}

// scanBackup returns the writes in an archive.
func scanBackup(file string) (oracle.Data, error) {
	compressed, err := os.ReadFile(file)
	if err != nil {
		return nil, err
	}
	stream, err := zstd.NewReader(bytes.NewReader(compressed))
	if err != nil {
		return nil, err
	}
	defer stream.Close()
	found, archive := oracle.Data{}, tar.NewReader(stream)
	for {
		header, err := archive.Next()
		if errors.Is(err, io.EOF) {
			return found, nil
		}
		if err != nil {
			return nil, err
		}
		if session, ok := strings.CutSuffix(filepath.Base(header.Name), ".writes"); ok {
			found[session] = int(header.Size)
		} else if strings.HasSuffix(header.Name, ".seed") {
			found[filepath.Base(filepath.Dir(header.Name))] += int(header.Size)
		}
	}
}

// scanScheduledBackups returns the writes in all of an instance's scheduled backups.
func scanScheduledBackups(dir string, i instance) (oracle.Data, error) {
	all := oracle.Data{}
	err := walk(dir, func(path string, entry fs.DirEntry) error {
		name := entry.Name()
		if !strings.HasPrefix(name, string(i)) || !strings.HasSuffix(name, ".tar.zst") ||
			strings.Contains(name, "manual") {
			return nil
		}
		found, err := scanBackup(path)
		if errors.Is(err, io.ErrUnexpectedEOF) {
			return nil // the server is still writing it
		}
		all.Merge(found)
		return err
	})
	return all, err
}
