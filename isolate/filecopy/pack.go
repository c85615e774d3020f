package filecopy

import (
	"archive/tar"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"syscall"
)

// Contents is the name of a source that stands for the entries of a directory, such as "dir/.".
const Contents = "."

// Name returns the name of a source's top-level entry in its archive.
func Name(source string) string {
	if name := path.Base(filepath.ToSlash(source)); name != "/" && name != ".." {
		return name
	}
	return Contents
}

// Pack writes an archive of a file or directory tree, without sockets, pipes and devices. If follow is set and source
// is a symbolic link, it archives the link's target.
func Pack(w io.Writer, source string, follow bool) error {
	stat := os.Lstat
	if follow {
		stat = os.Stat
	}
	info, err := stat(source)
	if err != nil {
		return err
	}
	if isSpecial(info) {
		return fmt.Errorf("%s is not a regular file, directory or symbolic link", source)
	}
	p := packer{archive: tar.NewWriter(w), buffer: make([]byte, BufferSize)}
	if err := p.packEntry(source, Name(source), info); err != nil {
		return err
	}
	return p.archive.Close()
}

// noPolling is an open flag without effect on a regular file. It saves the four system calls with which package os
// would set and clear it.
const noPolling = syscall.O_NONBLOCK

type packer struct {
	archive *tar.Writer
	buffer  []byte // for the contents of all files
}

func isSpecial(info fs.FileInfo) bool { return info.Mode().Type()&^(fs.ModeDir|fs.ModeSymlink) != 0 }

func (p packer) packEntry(file, name string, info fs.FileInfo) (err error) {
	var link string
	if info.Mode()&fs.ModeSymlink != 0 {
		if link, err = os.Readlink(file); err != nil {
			return err
		}
	}
	header, err := tar.FileInfoHeader(info, link)
	if err != nil {
		return err
	}
	header.Name = name
	if err := p.archive.WriteHeader(header); err != nil || link != "" {
		return err
	}
	f, err := os.OpenFile(file, os.O_RDONLY|noPolling, 0)
	if err != nil {
		return err
	}
	defer f.Close()
	if !info.IsDir() {
		n, err := io.CopyBuffer(p.archive, io.LimitReader(f, header.Size), p.buffer)
		if err == nil && n < header.Size {
			err = errors.New("the file has shrunk")
		}
		if err != nil {
			return fmt.Errorf("copy %s: %w", file, err)
		}
		return nil
	}
	entries, err := f.Readdir(0)
	for _, e := range entries {
		if err == nil && !isSpecial(e) {
			err = p.packEntry(file+"/"+e.Name(), path.Join(name, e.Name()), e)
		}
	}
	return err
}
