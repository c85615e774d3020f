package volumes

import (
	"context"
	"errors"
	"io"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"

	"golang.org/x/sys/unix"

	"muster/isolate/lib/beneath"
	"muster/node/volumes/s3"
)

// bucketStorage stores backups in an S3 bucket.
type bucketStorage struct {
	*s3.Bucket
	prefix string // empty, or ends with a slash
}

func (b bucketStorage) Put(ctx context.Context, name string, usage []int64, write func(io.Writer) error) error {
	return pipeUpload(usage, write, func(content io.Reader, size int64) error {
		return b.Bucket.Put(ctx, b.prefix+name, content, size)
	})
}

func (b bucketStorage) PutAndProve(ctx context.Context, name string, usage []int64, write writeFunc) (bool, error) {
	proven := false
	err := pipeUpload(usage, write, func(content io.Reader, size int64) (err error) {
		proven, err = b.Bucket.PutAndProve(ctx, b.prefix+name, content, size)
		return err
	})
	return proven, err
}

// pipeUpload passes the output of write, and the sum of usage, to upload.
func pipeUpload(usage []int64, write writeFunc, upload func(content io.Reader, size int64) error) error {
	var size int64
	for _, bytes := range usage {
		size += bytes
	}
	r, w := io.Pipe()
	var writing sync.WaitGroup
	defer writing.Wait()
	defer r.Close()
	writing.Go(func() { w.CloseWithError(write(w)) })
	return upload(r, size)
}

func (b bucketStorage) Get(ctx context.Context, name string) (io.ReadCloser, error) {
	return b.Bucket.Get(ctx, b.prefix+name)
}

func (b bucketStorage) Delete(ctx context.Context, name string) error {
	return b.Bucket.Delete(ctx, b.prefix+name)
}

func (b bucketStorage) List(ctx context.Context, prefix string) ([]string, error) {
	keys, err := b.Bucket.List(ctx, b.prefix+prefix)
	for n, key := range keys {
		keys[n] = strings.TrimPrefix(key, b.prefix)
	}
	return keys, err
}

// directoryStorage stores backups in a directory of the node, which tasks may be able to modify.
type directoryStorage struct {
	root *os.Root
	sync func(*os.File) error
}

func (d directoryStorage) Close() { d.root.Close() }

const partialSuffix = ".partial"

// removePartials deletes the files that interrupted backups of the same volume have left. Their names differ from the
// given one only in the time.
func (d directoryStorage) removePartials(ctx context.Context, name string) error {
	timestamp := regexp.MustCompile(`\d{8}T\d{6}Z`)
	own := timestamp.ReplaceAllString("."+name+partialSuffix, "/")
	hidden, err := d.List(ctx, ".")
	for _, partial := range hidden {
		if timestamp.ReplaceAllString(partial, "/") == own {
			err = errors.Join(err, d.root.Remove(partial))
		}
	}
	return err
}

func (d directoryStorage) Put(ctx context.Context, name string, _ []int64, write func(io.Writer) error) error {
	if err := d.removePartials(ctx, name); err != nil {
		return err
	}
	partial := "." + name + partialSuffix
	f, err := d.root.OpenFile(partial, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	if err = write(f); err == nil {
		err = d.sync(f)
		_ = unix.Fadvise(int(f.Fd()), 0, 0, unix.FADV_DONTNEED) // a hint, so that the verification reads the disk
	}
	if err := errors.Join(err, f.Close()); err != nil {
		return errors.Join(err, d.root.Remove(partial))
	}
	if err := d.root.Rename(partial, name); err != nil {
		return err
	}
	dir, err := d.root.Open(".")
	if err != nil {
		return err
	}
	return errors.Join(d.sync(dir), dir.Close())
}

func (d directoryStorage) Get(_ context.Context, name string) (io.ReadCloser, error) {
	return beneath.RequireRegular(d.root.OpenFile(name, os.O_RDONLY|unix.O_NONBLOCK, 0))
}

func (d directoryStorage) Delete(_ context.Context, name string) error { return d.root.Remove(name) }

func (d directoryStorage) List(_ context.Context, prefix string) ([]string, error) {
	dir, err := d.root.Open(".")
	if err != nil {
		return nil, err
	}
	defer dir.Close()
	names, err := dir.Readdirnames(-1)
	return slices.DeleteFunc(names, func(name string) bool { return !strings.HasPrefix(name, prefix) }), err
}
