package volumes

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"

	"muster/isolate/history"
	"muster/node/volumes/archive"
	"muster/node/volumes/backups"
	"muster/node/volumes/tree"
	"muster/node/volumes/wire"
)

func (c *call) trees(roots []*os.File) (list []archive.Tree) {
	for n, root := range roots {
		v := c.volumes[n]
		list = append(list, archive.Tree{Path: c.Volumes[n].Path, Root: root, Limit: v.Size, Lineage: v.History.Lineage})
	}
	return list
}

// lineage returns the lineage that stands for all of a call's volumes, which are created and restored together.
func (c *call) lineage() string { return slices.Min(c.describeHistory().Lineages) }

// lineagesIn returns the lineages that a call's volumes inherit from a backup.
func (c *call) lineagesIn(m archive.Manifest) (list []string, err error) {
	for _, v := range c.Volumes {
		lineage := cmp.Or(m.LineageOf(v.Path), history.Inferred(v.ID).Lineage)
		if history.CheckLineage(lineage) != nil {
			return nil, permanent(fmt.Errorf("the backup has the malformed lineage %.40q", lineage))
		}
		list = append(list, lineage)
	}
	return list, nil
}

func (c *call) reportArchive(step string) *archive.Progress {
	p := &archive.Progress{}
	c.report(func() wire.Progress {
		return wire.Progress{Step: step, Done: min(p.Done.Load(), p.Total.Load()), Total: p.Total.Load()}
	})
	return p
}

// lockBackups serializes the backups of one instance. Otherwise one could thaw the instance while another one needs it
// frozen.
func (s *Server) lockBackups(ctx context.Context, c *call) (unlock func(), err error) {
	key := c.volumes[0].Key
	for {
		s.mu.Lock()
		running := s.backups[key]
		if running == nil {
			done := make(chan struct{})
			s.backups[key] = done
			s.mu.Unlock()
			return func() {
				s.mu.Lock()
				defer s.mu.Unlock()
				delete(s.backups, key)
				close(done)
			}, nil
		}
		s.mu.Unlock()
		c.report(func() wire.Progress { return wire.Progress{Step: "waiting for another backup"} })
		select {
		case <-ctx.Done():
			return nil, context.Cause(ctx)
		case <-running:
		}
	}
}

func (s *Server) serveBackup(ctx context.Context, c *call) (result wire.Result, err error) {
	var to *place
	if c.Store != nil {
		if to, err = s.openPlace(c.Store, true); err != nil {
			return result, err
		}
		defer to.Close()
	}
	unlock, err := s.lockBackups(ctx, c)
	if err != nil {
		return result, err
	}
	defer unlock()
	p := &snapshot{}
	defer func() {
		if err := s.discard(p); err != nil {
			s.cfg.Log.Error("failed to clean up after a backup", "service", c.Service, "err", err)
		}
	}()
	if err := s.takeSnapshot(ctx, c, p); err != nil {
		return result, err
	}
	result.Time, result.Frozen, result.Lineage = p.time, p.frozen.Seconds(), c.lineage()
	progress := c.reportArchive("writing the archive")
	write := func(out io.Writer) error {
		m := archive.Manifest{Service: c.Service, Index: c.Index, Time: p.time}
		return archive.Write(ctx, countingWriter{out, &result.Bytes}, m, c.trees(p.roots), progress)
	}
	if to == nil {
		err = write(c.out)
		return result, err
	}
	usage, err := measure(ctx, p.roots)
	if err != nil {
		return result, err
	}
	b := backups.Backup{
		Service: c.Service, Index: c.Index, Time: p.time, Lineage: result.Lineage, Node: to.Node, Manual: !to.Scheduled,
	}
	name := cmp.Or(to.name, b.Name())
	if err := to.Put(ctx, name, usage, write); err != nil {
		return result, fmt.Errorf("write %s: %w", to.locationOf(name), err)
	}
	result.Location = to.locationOf(name)
	if err := to.prune(ctx, b); err != nil {
		return result, fmt.Errorf("wrote %s, but failed to delete old backups: %w", result.Location, err)
	}
	return result, nil
}

type countingWriter struct {
	io.Writer
	count *int64
}

func (w countingWriter) Write(p []byte) (int, error) {
	n, err := w.Writer.Write(p)
	*w.count += int64(n)
	return n, err
}

// serveRestore fills new volumes from an archive. The volumes of the running instance are not involved.
func (s *Server) serveRestore(ctx context.Context, c *call) (result wire.Result, err error) {
	end, err := s.beginWriting(ctx, c)
	if err != nil {
		return result, err
	}
	defer end()
	source := &sourceReader{Reader: c.in}
	if c.Store != nil {
		from, err := s.openPlace(c.Store, false)
		if err != nil {
			return result, err
		}
		defer from.Close()
		content, location, err := from.openBackup(ctx, c.Service, c.Index)
		if err != nil {
			return result, err
		}
		defer content.Close()
		source.Reader, result.Location = content, location
	}
	for _, root := range c.roots {
		if err := (tree.Writer{Root: root}).Clear(); err != nil { // an earlier attempt may have left data
			return result, err
		}
	}
	m, err := archive.Extract(ctx, source, c.trees(c.roots), c.reportArchive("extracting"))
	switch {
	case source.err != nil || ctx.Err() != nil:
		return result, fmt.Errorf("read the archive: %w", errors.Join(source.err, context.Cause(ctx)))
	case err != nil:
		return result, permanent(errors.New(strings.ReplaceAll(err.Error(), "\n", ": ")))
	}
	lineages, err := c.lineagesIn(m)
	if err == nil {
		err = s.inheritLineages(c, lineages)
	}
	if err != nil {
		return result, err
	}
	c.report(func() wire.Progress { return wire.Progress{Step: "writing to disk"} })
	for _, root := range c.roots {
		if err := (tree.Writer{Root: root}).SyncAll(); err != nil {
			return result, err
		}
	}
	result.Time, result.Bytes = m.Time, source.count
	return result, nil
}

// sourceReader records read errors, to tell a broken connection from a damaged archive.
type sourceReader struct {
	io.Reader
	count int64
	err   error
}

func (r *sourceReader) Read(p []byte) (int, error) {
	n, err := r.Reader.Read(p)
	if r.count += int64(n); err != nil && err != io.EOF {
		r.err = err
	}
	return n, err
}
