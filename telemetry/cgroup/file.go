package cgroup

import (
	"errors"
	"os"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"

	"muster/telemetry/kernelfile"
)

// fileReader reads files and records whether a read failed, so that the caller can distinguish an unknown value from 0.
type fileReader struct{ err error }

// recordError records err if it means that the daemon or the machine has run out of file descriptors or memory. It
// ignores all other errors, which concern only the file being read.
func (f *fileReader) recordError(err error) {
	for _, e := range []error{unix.EMFILE, unix.ENFILE, unix.ENOMEM} {
		if errors.Is(err, e) {
			f.err = err
		}
	}
}

// read returns the contents of a file, or "" if the file does not exist. A file can be missing because its controller
// is disabled, or because the cgroup was removed. Group.Read checks for the second case separately.
func (f *fileReader) read(dir, file string) string {
	if dir == "" {
		return ""
	}
	text, err := kernelfile.Read(dir + "/" + file)
	if err != nil {
		f.recordError(err)
	}
	return text
}

// readIDsRecursive returns the process or thread IDs listed in the named cgroup file. It reads that file in dir and in
// every descendant cgroup.
func (f *fileReader) readIDsRecursive(dir, file string) []string {
	ids := strings.Fields(f.read(dir, file))
	var st unix.Stat_t
	if dir == "" || unix.Stat(dir, &st) != nil || st.Nlink <= 2 {
		return ids // no child cgroups: a directory's link count is 2 plus its number of children
	}
	entries, err := os.ReadDir(dir)
	f.recordError(err) // ignores the error for a removed cgroup, which has no processes
	for _, e := range entries {
		if e.IsDir() {
			ids = append(ids, f.readIDsRecursive(dir+"/"+e.Name(), file)...)
		}
	}
	return ids
}

// number parses a file that contains a single number.
func (f *fileReader) number(dir, file string) (uint64, bool) {
	n, err := strconv.ParseUint(strings.TrimSpace(f.read(dir, file)), 10, 64)
	return n, err == nil
}

// keyed parses a file whose lines have the form "key number".
func (f *fileReader) keyed(dir, file string) map[string]uint64 {
	text := f.read(dir, file)
	kv := make(map[string]uint64, strings.Count(text, "\n"))
	for line := range strings.Lines(text) {
		key, value, _ := strings.Cut(strings.TrimSuffix(line, "\n"), " ")
		if n, err := strconv.ParseUint(value, 10, 64); err == nil {
			kv[key] = n
		}
	}
	return kv
}

func (f *fileReader) lines(dir, file string) func(func(string) bool) {
	text := f.read(dir, file)
	return func(yield func(string) bool) {
		for line := range strings.Lines(text) {
			if !yield(strings.TrimSuffix(line, "\n")) {
				return
			}
		}
	}
}
