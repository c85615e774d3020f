package driver

import (
	"context"
	"errors"
	"sync"
	"uuid"

	"github.com/syndtr/goleveldb/leveldb"
	"github.com/syndtr/goleveldb/leveldb/opt"
	"google.golang.org/protobuf/encoding/protowire"

	"muster/node/client"
)

// levelDBStore stores variables in a local LevelDB in Mesos's format, so existing databases keep working. Mesos:
// src/state/leveldb.cpp.
type levelDBStore struct {
	mu sync.Mutex // makes the version check and the write atomic
	db *leveldb.DB
}

func openLevelDB(path string) (*levelDBStore, error) {
	db, err := leveldb.OpenFile(path, nil)
	return &levelDBStore{db: db}, err
}

func (l *levelDBStore) close() error { return l.db.Close() }

func (l *levelDBStore) get(_ context.Context, name string) (client.Variable, error) {
	entry, err := l.db.Get([]byte(name), nil)
	if errors.Is(err, leveldb.ErrNotFound) {
		return client.Variable{Name: name}, nil
	}
	if err != nil {
		return client.Variable{}, err
	}
	return parseEntry(entry)
}

func (l *levelDBStore) set(ctx context.Context, v client.Variable, replaces string) (bool, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	old, err := l.get(ctx, v.Name)
	if err != nil || old.Version != "" && old.Version != replaces {
		return false, err
	}
	entry, err := appendEntry(nil, v)
	if err == nil {
		err = l.db.Put([]byte(v.Name), entry, &opt.WriteOptions{Sync: true})
	}
	return err == nil, err
}

func (l *levelDBStore) remove(ctx context.Context, v client.Variable) (bool, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	old, err := l.get(ctx, v.Name)
	if err != nil || old.Version == "" || old.Version != v.Version {
		return false, err
	}
	err = l.db.Delete([]byte(v.Name), &opt.WriteOptions{Sync: true})
	return err == nil, err
}

func (l *levelDBStore) names(context.Context) (names []string, err error) {
	all := l.db.NewIterator(nil, nil)
	defer all.Release()
	for all.Next() {
		names = append(names, string(all.Key()))
	}
	return names, all.Error()
}

// The fields of mesos.internal.state.Entry (src/messages/state.proto); the UUID has 16 bytes.
const (
	entryName  = 1
	entryUUID  = 2
	entryValue = 3
)

func appendEntry(b []byte, v client.Variable) ([]byte, error) {
	id, err := uuid.Parse(v.Version)
	for field, value := range [][]byte{entryName: []byte(v.Name), entryUUID: id[:], entryValue: v.Value} {
		if field > 0 {
			b = protowire.AppendBytes(protowire.AppendTag(b, protowire.Number(field), protowire.BytesType), value)
		}
	}
	return b, err
}

var errEntry = errors.New("the database entry is not a valid variable")

func parseEntry(b []byte) (v client.Variable, err error) {
	for len(b) > 0 {
		field, kind, n := protowire.ConsumeTag(b)
		if n < 0 || kind != protowire.BytesType {
			return v, errEntry
		}
		value, m := protowire.ConsumeBytes(b[n:])
		if m < 0 {
			return v, errEntry
		}
		b = b[n+m:]
		switch field {
		case entryName:
			v.Name = string(value)
		case entryUUID:
			if len(value) != len(uuid.UUID{}) {
				return v, errEntry
			}
			v.Version = uuid.UUID(value).String()
		case entryValue:
			v.Value = value
		}
	}
	if v.Version == "" {
		return v, errEntry
	}
	return v, nil
}
