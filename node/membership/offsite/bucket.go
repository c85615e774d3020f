package offsite

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"muster/node/apitypes"
	"muster/node/frameworks/definition"
	"muster/node/snapshot"
	"muster/node/volumes/s3"
	"muster/offers/registry"
)

// bucket is a prefix in an S3 bucket.
type bucket struct {
	*s3.Bucket
	location string // ends with a slash
	prefix   string
	files    snapshot.Store
	status   *apitypes.SnapshotStatus
}

func open(location string, credentials []byte) (*bucket, error) {
	location = strings.TrimSuffix(location, "/") + "/"
	name, prefix, _ := strings.Cut(strings.TrimPrefix(location, definition.S3Scheme), "/")
	client, err := s3.Open(name, credentials)
	return &bucket{Bucket: client, location: location, prefix: prefix}, err
}

type step func(context.Context, *bucket) error

// withBucket runs steps that update the status of a schedule.
func (f *Feature) withBucket(ctx context.Context, status *apitypes.SnapshotStatus, steps ...step) error {
	ctx, cancel := context.WithTimeout(ctx, saveTimeout)
	defer cancel()
	credentials, err := f.cfg.Secret(status.Secret)
	if err != nil {
		return fmt.Errorf("credentials for %s: %w", status.To, err)
	}
	b, err := open(status.To, credentials)
	if err != nil {
		return err
	}
	defer b.Close()
	b.files, b.status = snapshot.Store{Cluster: f.cfg.Cluster, ID: f.cfg.ID, Node: "leader", Keep: status.Keep}, status
	for _, do := range steps {
		if err := do(ctx, b); err != nil {
			return fmt.Errorf("%s: %w", status.To, err)
		}
	}
	return nil
}

func (b *bucket) names(ctx context.Context, prefix string) ([]string, error) {
	keys, err := b.List(ctx, b.prefix+prefix)
	for n, key := range keys {
		keys[n] = strings.TrimPrefix(key, b.prefix)
	}
	return keys, err
}

func (b *bucket) read(ctx context.Context, name string, limit int64) ([]byte, error) {
	content, err := b.Get(ctx, b.prefix+name)
	if err != nil {
		return nil, err
	}
	defer content.Close()
	return io.ReadAll(io.LimitReader(content, limit))
}

func findLatest(ctx context.Context, b *bucket) error {
	names, err := b.names(ctx, b.files.Prefix())
	if at := b.files.Newest(names, time.Now()); !at.IsZero() {
		b.status.Saved, b.status.Location = at, b.location+b.files.Name(at)
	}
	return err
}

// save writes a snapshot and reads it back.
func (f *Feature) save(ctx context.Context, b *bucket) error {
	select {
	case f.saving <- struct{}{}:
		defer func() { <-f.saving }()
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	now := time.Now()
	key, keyErr := snapshot.ParsePublicKey(b.status.Key)
	body, err := f.cfg.Snapshot(ctx)
	if err = errors.Join(err, keyErr); err == nil {
		body, err = key.Encrypt(body)
	}
	if err != nil {
		return err
	}
	name := b.files.Name(now)
	if err := b.Put(ctx, b.prefix+name, bytes.NewReader(body), int64(len(body))); err != nil {
		return err
	}
	switch stored, err := b.read(ctx, name, int64(len(body))+1); {
	case err != nil:
		return fmt.Errorf("read the snapshot back: %w", err)
	case !bytes.Equal(stored, body):
		return errors.Join(errors.New("the stored snapshot is damaged"), b.Delete(ctx, b.prefix+name))
	}
	b.status.Saved, b.status.Location = now, b.location+name
	return nil
}

// prune deletes old snapshots, except during a recovery, when they may have a newer state than the restored one.
func (f *Feature) prune(ctx context.Context, b *bucket) error {
	var recovering bool
	if f.cfg.Terms.Read(func(s *registry.State) { recovering = f.cfg.Recovering(s) }); recovering {
		return nil
	}
	names, err := b.names(ctx, b.files.Prefix())
	for old := b.files.Expired(names, b.status.Saved); len(old) > 0 && err == nil; old = old[1:] {
		err = b.Delete(ctx, b.prefix+old[0])
	}
	if err != nil {
		return fmt.Errorf("delete old snapshots: %w", err)
	}
	b.status.Warning = ""
	if err := b.CheckVersionsExpire(ctx); err != nil {
		b.status.Warning = err.Error()
	}
	return nil
}

const maxSnapshotSize = 1 << 30

// Fetch returns the snapshot that an S3 location names, or else the newest one under it, with its full location.
func Fetch(ctx context.Context, location string, credentials []byte) (content []byte, from string, err error) {
	var name string
	if at := strings.LastIndex(location, "/"); strings.HasSuffix(location, snapshot.Extension) && at > len(definition.S3Scheme) {
		location, name = location[:at], location[at+1:]
	}
	b, err := open(location, credentials)
	if err != nil {
		return nil, "", err
	}
	defer b.Close()
	if name == "" {
		names, err := b.names(ctx, "")
		if err == nil {
			name, err = snapshot.Choose(names)
		}
		if err != nil {
			return nil, "", err
		}
	}
	content, err = b.read(ctx, name, maxSnapshotSize)
	if encrypted, _ := snapshot.IsEncrypted(content); err == nil && !encrypted {
		err = fmt.Errorf("%.200q is not encrypted, so no schedule has written it", name)
	}
	return content, b.location + name, err
}
