package volumes

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync/atomic"

	"muster/node/volumes/archive"
	"muster/node/volumes/backups"
	"muster/node/volumes/encryption"
	"muster/node/volumes/wire"
)

// serveStored lists, sends or verifies stored backups. The node need not have the service's volumes.
func (s *Server) serveStored(ctx context.Context, c *call) (result wire.Result, err error) {
	if c.Store == nil {
		return result, permanent(errors.New("the request names no place for backups"))
	}
	p, err := s.openPlace(c.Store, false)
	if err != nil {
		return result, err
	}
	defer p.Close()
	if c.Operation == wire.List {
		all, err := p.backupsOf(ctx, c.Service)
		if err != nil {
			return result, err
		}
		return result, json.NewEncoder(c.out).Encode(all)
	}
	if c.Operation == wire.Fetch {
		content, location, err := p.openBackup(ctx, c.Service, c.Index)
		if err != nil {
			return result, err
		}
		defer content.Close()
		_, err = io.Copy(c.out, content)
		return wire.Result{Location: location}, err
	}
	sum, err := p.storedChecksum(ctx)
	if err != nil {
		return result, fmt.Errorf("read the checksum of %s: %w", p.Location, err)
	}
	if result, err = p.verify(ctx, c, p.name, sum); errors.Is(err, errDamaged) || errors.Is(err, encryption.ErrKey) {
		err = &wire.Error{Message: err.Error(), Permanent: true, Damaged: true} // another node would fail too
	}
	return result, err
}

// storedChecksum returns the SHA-256 sum that was stored with the named backup, or "" if there is none.
func (p *place) storedChecksum(ctx context.Context) (string, error) {
	name := p.name + backups.ChecksumSuffix
	if names, err := p.List(ctx, name); err != nil || !slices.Contains(names, name) {
		return "", err
	}
	content, err := p.Get(ctx, name)
	if err != nil {
		return "", err
	}
	defer content.Close()
	sum, err := io.ReadAll(io.LimitReader(content, 2*sha256.Size))
	return string(sum), err
}

var errDamaged = errors.New("failed verification")

// verify reads a whole backup and checks it. sum is its SHA-256 sum in hexadecimal, or "" if that is unknown. The error
// is errDamaged only if the storage has returned the backup without an error.
func (p *place) verify(ctx context.Context, c *call, name, sum string) (result wire.Result, err error) {
	result.Location = p.locationOf(name)
	content, err := p.Get(ctx, name)
	if err != nil {
		return result, classify(fmt.Errorf("read %s: %w", result.Location, err))
	}
	defer content.Close()
	var done atomic.Int64
	c.report(func() wire.Progress { return wire.Progress{Step: "verifying", Done: done.Load()} })
	hash := sha256.New()
	source := &sourceReader{Reader: io.TeeReader(content, writerFunc(func(data []byte) (int, error) {
		done.Add(int64(len(data)))
		hash.Write(data)
		return len(data), context.Cause(ctx)
	}))}
	m, err := c.readArchive(source)
	switch {
	case source.err != nil:
		return result, fmt.Errorf("read %s: %w", result.Location, source.err)
	case errors.Is(err, archive.ErrBusy), errors.Is(err, encryption.ErrKey):
		return result, err
	case err != nil:
		return result, fmt.Errorf("%s %w: %w", result.Location, errDamaged, err)
	case sum != "" && sum != hex.EncodeToString(hash.Sum(nil)):
		return result, fmt.Errorf("%s %w: it differs from the archive that was written", result.Location, errDamaged)
	}
	result.Time, result.Bytes = m.Time, source.count
	return result, nil
}

// verifyWhileWriting makes write fail unless its output is an archive that can be restored.
func verifyWhileWriting(write writeFunc) writeFunc {
	return func(out io.Writer) error {
		r, w := io.Pipe()
		verified := make(chan error)
		go func() {
			_, err := archive.Verify(r)
			r.CloseWithError(err)
			verified <- err
		}()

		err := write(io.MultiWriter(out, w))
		w.CloseWithError(err)
		return cmp.Or(err, <-verified)
	}
}

type writerFunc func([]byte) (int, error)

func (f writerFunc) Write(p []byte) (int, error) { return f(p) }
