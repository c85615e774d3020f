package results

import (
	"archive/tar"
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path"
	"slices"
	"sync"
	"syscall"

	"muster/node/agent/sandbox"
	"muster/node/frameworks/groups"
	"muster/offers/tenant"
)

const maxRequest = 4 << 10 // bytes

// Serve serves a stream of Protocol to a member, and closes it.
func (s *Service) Serve(ctx context.Context, conn net.Conn, peer string) error {
	defer conn.Close()
	stream, done := s.cfg.Pace(ctx, peer, deadlineConn{conn})
	defer done()
	line, err := bufio.NewReaderSize(stream, maxRequest).ReadSlice('\n')
	if err != nil {
		return err
	}
	var r request
	if err := json.Unmarshal(line, &r); err != nil {
		return err
	}
	buffer := bufio.NewWriterSize(stream, maxFrame)
	out := frameWriter{buffer}
	if err = s.sendInputs(ctx, out, r, peer); err != nil {
		err = errors.Join(err, out.sendError(err))
	}
	return errors.Join(err, buffer.Flush())
}

func (s *Service) sendInputs(ctx context.Context, out frameWriter, r request, reader string) error {
	l, err := s.requestList(ctx, r.Task, reader)
	if err != nil {
		return err
	}
	inputs := l.ByPeer[s.cfg.Self]
	if r.Skip < 0 || r.Skip >= len(inputs) {
		return permanentError{errors.New("the leader lists no such input on this node")}
	}
	directory := sync.OnceValue(func() tenant.Directory { return s.cfg.Entry.Directory(ctx) })
	entry := groups.EntryGuard{
		Tasks: s.cfg.Entry.Tasks, Directory: func(context.Context) tenant.Directory { return directory() },
	}
	for _, in := range inputs[r.Skip:] {
		if err := s.sendInput(ctx, out, in, entry, l.Groups); err != nil {
			return permanentError{err} // if the stream has failed, the reader does not get this, and retries
		}
		if err := out.send(endFrame, nil); err != nil {
			return err
		}
	}
	return nil
}

var errDeleted = errors.New("the node has deleted the sandbox, after gc_delay or because the disk was filling up: " +
	"run that job again")

// sendInput sends the files of one item, if the deployers of all given groups could fetch them.
func (s *Service) sendInput(ctx context.Context, out io.Writer, in input, entry groups.EntryGuard, of []string) error {
	find := func() (string, error) { return s.cfg.Sandbox(sandbox.AnyFramework, in.Task, "latest") }
	dir, err := find()
	if err != nil {
		return errDeleted
	}
	if !slices.ContainsFunc(entry.Tasks(sandbox.AnyFramework, in.Task), isJobTask) {
		return errors.New("the node no longer knows the task: run that job again")
	}
	for _, group := range of {
		if err := entry.Authorize(ctx, group, sandbox.AnyFramework, in.Task); err != nil {
			return err
		}
	}
	err = pack(out, dir, in)
	if _, gone := find(); gone != nil { // files may have vanished before they were listed
		return errDeleted
	}
	return err
}

// pack writes a tar archive of the files and directories in a sandbox that match an input's pattern.
func pack(w io.Writer, sandbox string, in input) error {
	root, err := os.OpenRoot(sandbox)
	if err != nil {
		return err
	}
	defer root.Close()
	archive := tar.NewWriter(w)
	matches, err := packMatches(archive, root, path.Dir(in.Pattern), path.Base(in.Pattern))
	switch missing := matches == 0 && (err == nil || errors.Is(err, os.ErrNotExist)); {
	case missing && !in.Optional:
		return fmt.Errorf("%q is not in its sandbox: write results to $MESOS_SANDBOX", in.Pattern)
	case !missing && err != nil:
		return err
	}
	return archive.Close()
}

// packMatches archives the entries of dir whose names match a pattern, and returns their number.
func packMatches(archive *tar.Writer, root *os.Root, dir, pattern string) (matches int, _ error) {
	d, err := root.OpenFile(dir, os.O_RDONLY|syscall.O_DIRECTORY, 0)
	if err != nil {
		return 0, err
	}
	names, err := d.Readdirnames(0)
	if err := errors.Join(err, d.Close()); err != nil {
		return 0, err
	}
	slices.Sort(names)
	for _, name := range names {
		if matched, _ := path.Match(pattern, name); matched { // the scheduler has validated the pattern
			matches++
			if err := packEntry(archive, root, path.Join(dir, name)); err != nil {
				return matches, err
			}
		}
	}
	return matches, nil
}

// packEntry archives a file or a directory tree. A symbolic link to a file in the sandbox becomes that file, because
// the reader may not get its target.
func packEntry(archive *tar.Writer, root *os.Root, name string) error {
	if len(name) > syscall.PathMax {
		return fmt.Errorf("the path %.80q... is too long", name)
	}
	info, err := root.Lstat(name)
	if err != nil {
		return err
	}
	if info.IsDir() {
		if err := archive.WriteHeader(&tar.Header{Typeflag: tar.TypeDir, Name: name, Mode: 0o755}); err != nil {
			return err
		}
		_, err := packMatches(archive, root, name, "*")
		return err
	}
	if info, err = root.Stat(name); err != nil || !info.Mode().IsRegular() {
		return fmt.Errorf("%.200q is not a file, a directory or a relative link to a file in the sandbox", name)
	}
	file, err := root.OpenFile(name, os.O_RDONLY|syscall.O_NONBLOCK, 0)
	if err != nil {
		return err
	}
	defer file.Close()
	header := &tar.Header{Name: name, Size: info.Size(), Mode: int64(info.Mode().Perm()), ModTime: info.ModTime()}
	if err := archive.WriteHeader(header); err != nil {
		return err
	}
	_, err = io.CopyN(archive, file, info.Size())
	return err
}
