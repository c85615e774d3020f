package volumes

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"slices"
	"strings"

	"muster/isolate/egress"
	"muster/node/volumes/backups"
	"muster/node/volumes/s3"
	"muster/node/volumes/wire"
)

// storage holds backups by file name.
type storage interface {
	// Put stores what write writes, or nothing if it fails. usage holds the sizes of the volumes in bytes.
	Put(ctx context.Context, name string, usage []int64, write func(io.Writer) error) error
	Get(ctx context.Context, name string) (io.ReadCloser, error)
	List(ctx context.Context, prefix string) ([]string, error)
	Delete(ctx context.Context, name string) error
	Close()
}

// provingStorage is a storage whose checksums may prove that it holds what was written. See s3.Bucket.PutAndProve.
type provingStorage interface {
	PutAndProve(ctx context.Context, name string, usage []int64, write writeFunc) (proven bool, err error)
}

type writeFunc = func(io.Writer) error

// place is a directory of backups, or one backup in it.
type place struct {
	storage
	*wire.Store
	directory string
	name      string // "" unless the location names one backup
}

func (s *Server) openPlace(store *wire.Store, write bool) (*place, error) {
	p := &place{Store: store, directory: strings.TrimSuffix(store.Location, "/")}
	rest, isS3 := strings.CutPrefix(p.directory, "s3://")
	if strings.HasSuffix(rest, wire.Extension) && strings.Contains(rest, "/") && !store.Scheduled {
		p.name = path.Base(rest)
		p.directory, rest = strings.TrimSuffix(p.directory, "/"+p.name), path.Dir(rest)
	}
	if isS3 {
		bucket, prefix, _ := strings.Cut(rest+"/", "/")
		b, err := s3.Open(bucket, store.Credentials)
		if err != nil {
			return nil, permanent(err)
		}
		p.storage = bucketStorage{b, prefix}
		return p, nil
	}
	root, err := s.cfg.OpenHostPath(rest, write)
	if err != nil {
		return nil, permanent(err)
	}
	p.storage = directoryStorage{root, (*os.File).Sync}
	return p, nil
}

func (p *place) locationOf(name string) string { return p.directory + "/" + name }

// backupsOf returns a service's backups, oldest first.
func (p *place) backupsOf(ctx context.Context, service string) ([]backups.Backup, error) {
	names, err := p.List(ctx, backups.Prefix(service))
	if err == nil && slices.ContainsFunc(names, backups.IsReference) {
		names, err = p.List(ctx, backups.GroupPrefix(service)) // includes their archives
	}
	if err != nil {
		return nil, classify(fmt.Errorf("list %s: %w", p.directory, err))
	}
	return backups.ForService(service, names), nil
}

// put stores a backup, checks it, and marks it as verified. It returns the backup's location.
func (p *place) put(ctx context.Context, c *call, b backups.Backup, usage []int64, write writeFunc) (string, error) {
	name, hash := cmp.Or(p.name, b.Name()), sha256.New()
	proven, err := p.putArchive(ctx, c, name, usage, func(out io.Writer) error {
		return write(io.MultiWriter(out, hash))
	})
	if err != nil {
		return "", classify(fmt.Errorf("write %s: %w", p.locationOf(name), err))
	}
	sum := hex.EncodeToString(hash.Sum(nil))
	if !proven {
		_, err = p.verify(ctx, c, name, sum)
	}
	switch {
	case errors.Is(err, errDamaged):
		return "", errors.Join(err, p.Delete(ctx, name))
	case err != nil:
		return "", fmt.Errorf("the backup does not count, because it could not be read back: %w", err)
	}
	if err := p.Put(ctx, name+backups.ChecksumSuffix, nil, func(out io.Writer) error {
		_, err := fmt.Fprintf(out, "%s  %s\n", sum, name)
		return err
	}); err != nil {
		return "", classify(fmt.Errorf("write the checksum of %s: %w", p.locationOf(name), err))
	}
	return p.locationOf(name), nil
}

// putArchive stores an archive, and reports whether it is known to be restorable without reading it back.
func (p *place) putArchive(ctx context.Context, c *call, name string, usage []int64, write writeFunc) (bool, error) {
	prover, canProve := p.storage.(provingStorage)
	if !canProve {
		return false, p.Put(ctx, name, usage, write)
	}
	if c.Recipient == "" { // otherwise encrypt verifies it
		write = verifyWhileWriting(write)
	}
	return prover.PutAndProve(ctx, name, usage, write)
}

// prune deletes the backups that have expired now that another one was written. It also reports the backups of other
// volumes, which no retention deletes.
func (p *place) prune(ctx context.Context, written backups.Backup) error {
	all, err := p.backupsOf(ctx, written.Service)
	if err == nil && !backups.ContainsVerified(all, written) {
		err = fmt.Errorf("the listing of %s lacks the new backup", p.directory)
	}
	if err == nil {
		err = p.deleteExpired(ctx, backups.Expired(all, written, p.Keep, p.Since))
	}
	if err != nil {
		return fmt.Errorf("failed to delete old backups: %w", err)
	}
	q := backups.Query{Index: written.Index, Node: written.Node, Since: p.Since}
	if _, err := backups.Latest(all, q); errors.Is(err, backups.ErrAmbiguous) {
		return fmt.Errorf("%w: restore the earlier volume, or move its backups out of %s", err, p.directory)
	}
	return nil
}

// openBackup opens the named backup, or else the instance's latest one.
func (p *place) openBackup(ctx context.Context, service string, index int) (io.ReadCloser, string, error) {
	name := p.name
	if name == "" {
		all, err := p.backupsOf(ctx, service)
		if err != nil {
			return nil, "", err
		}
		latest, err := backups.Latest(all, backups.Query{Index: index, Node: p.Node, Lineage: p.Lineage})
		if err != nil {
			return nil, "", permanent(fmt.Errorf("%s: %w: give the full name of one that `muster volume backups` lists",
				p.directory, err))
		}
		name = latest.File()
	}
	content, err := p.Get(ctx, name)
	if err != nil {
		return nil, "", classify(fmt.Errorf("read %s: %w", p.locationOf(name), err))
	}
	return content, p.locationOf(name), nil
}

// classify marks the errors of a storage that a retry cannot fix.
func classify(err error) error {
	failure, ok := errors.AsType[*s3.Error](err)
	if ok && failure.Permanent() || errors.Is(err, fs.ErrNotExist) || errors.Is(err, egress.ErrDenied) {
		return permanent(err)
	}
	return err
}
