package network

import (
	"context"
	"encoding/json"
	jsonv2 "encoding/json/v2"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"time"

	"muster/isolate/lib/durable"
	"muster/node/netmap"
	"muster/node/network/replica"
)

const saveRetryInterval = 5 * time.Second

// errMapNotShared means that neither the map's file nor its substitute could be written.
var errMapNotShared = errors.New("the tunnel, DNS and ingress use the previous map")

// LoadLocalMap loads the network map that this node saved in dir. If the file is damaged or belongs to a different node
// ID, it returns an empty map. This is safe because the leader sends the map again.
func LoadLocalMap(dir string, self netmap.NodeID, log *slog.Logger) *LocalMap {
	m, err := netmap.Load(dir)
	if err != nil {
		log.Warn("ignoring the saved network map", "err", err)
	}
	if err != nil || m.Self != self {
		m = &netmap.Map{Self: self}
	}
	return NewLocalMap(m)
}

// Save writes the map to its file in dir whenever it changes, until ctx is done.
func (l *LocalMap) Save(ctx context.Context, dir string, log *slog.Logger) {
	var saved *netmap.Map
	var previous error
	for {
		m, changed := l.Map()
		var retry <-chan time.Time
		if m != saved {
			err := save(dir, m, l.entriesOf(m))
			if err == nil {
				saved = m
			} else {
				retry = time.After(saveRetryInterval)
			}
			if isWorse(err, previous) {
				log.Warn("failed to save the network map; a reboot would restore an earlier one", "err", err)
			}
			previous = err
		}
		select {
		case <-ctx.Done():
			return
		case <-changed:
		case <-retry:
		}
	}
}

// isWorse reports whether a result of save has consequences that the previous one did not have.
func isWorse(err, previous error) bool {
	return err != nil && previous == nil || errors.Is(err, errMapNotShared) && !errors.Is(previous, errMapNotShared)
}

// save writes m to its file. table holds the entries of m, or is nil.
func save(dir string, m *netmap.Map, table *replica.Table) error {
	path := filepath.Join(dir, netmap.File)
	previous := netmap.SubstitutePath(dir)
	if previous == "" { // there is no file yet
		if len(m.Nodes)+len(m.Services)+len(m.Groups) == 0 {
			return nil // do not create the file on a node that does not use the cluster network
		}
		if err := os.MkdirAll(dir, 0o700); err != nil {
			return err
		}
	}

	// The whole map of a large cluster has tens of megabytes, so it is not encoded in memory.
	err := durable.WriteStream(path, 0o600, func(w io.Writer) error {
		if table != nil {
			return table.WriteMap(w, m)
		}
		return jsonv2.MarshalWrite(w, m, json.DefaultOptionsV1())
	})
	if err == nil {
		return os.RemoveAll(previous)
	}
	switch substitute := netmap.SubstitutePath(dir); {
	case substitute != previous:
		return errors.Join(err, os.RemoveAll(previous))
	case substitute != "":
		// The tunnel and DNS learn of fetched entries only through a file, so no first connection would work.
		substituteErr := saveSubstitute(path, substitute, m)
		if substituteErr == nil {
			return err
		}
		err = errors.Join(err, substituteErr)
	}
	return fmt.Errorf("%w; %w", err, errMapNotShared)
}

// saveSubstitute writes the map to its substitute, and announces that to the watchers of path.
func saveSubstitute(path, substitute string, m *netmap.Map) error {
	data, err := json.Marshal(m)
	if err != nil {
		return err
	}
	return errors.Join(durable.Swap(substitute, data, 0o600), os.Chmod(path, 0o600))
}
