package secrets

import (
	"bytes"
	"sync"

	"muster/node/secrets/catalog"
	"muster/offers/lib/recent"
)

// cachedItems is the minimum number of records, and of keys, in a launchCache.
const cachedItems = 128

// launchCache saves the launches of a rollout from decoding the same record and decrypting the same key. Callers pass
// the stored entry, so a result is never stale.
type launchCache struct {
	mu      sync.Mutex
	records recent.Map[string, cachedRecord] // by the entry's key
	keys    recent.Map[string, cachedKey]    // by version ID
}

type cachedRecord struct {
	stored []byte
	record record
}

type cachedKey struct {
	sealed           []byte
	cluster, version key
}

// record is like decodeRecord, but its result must not be modified.
func (c *launchCache) record(kind catalog.Kind, name string, stored []byte) (record, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	at := recordKey(kind, name)
	if last, ok := c.records.Get(at); ok && bytes.Equal(last.stored, stored) {
		return last.record, nil
	}
	r, err := decodeRecord(kind, name, stored)
	if err == nil {
		c.records.Put(at, cachedRecord{stored, r}, cachedItems)
	}
	return r, err
}

// versionKey decrypts the stored key of the version with the given ID.
func (c *launchCache) versionKey(cluster key, id string, sealed []byte) (key, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if last, ok := c.keys.Get(id); ok && last.cluster == cluster && bytes.Equal(last.sealed, sealed) {
		return last.version, nil
	}
	raw, err := cluster.decrypt(id, sealed)
	if err != nil {
		return key{}, errLostKey
	}
	k, err := keyOf(raw)
	if err == nil {
		c.keys.Put(id, cachedKey{sealed, cluster, k}, cachedItems)
	}
	return k, err
}
