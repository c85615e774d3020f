package network

import (
	"cmp"
	"encoding/json"
	"maps"
	"slices"
	"sync"
	"time"
	"unicode/utf8"

	"muster/node/netmap"
)

const (
	// maxKeys and maxKeyBytes limit a node's request. A node that needs more gets the whole map instead.
	maxKeys     = 512
	maxKeyBytes = 24 << 10
	// maxKeyLength allows for the longest DNS name with every byte escaped.
	maxKeyLength = 2048
	// keyLifetime is the age from which a key may be dropped to make room for others. It is also how long a node keeps
	// the whole map after it has exceeded the limits.
	keyLifetime = time.Hour
)

// demand holds the keys that this node requests. It is safe for concurrent use.
type demand struct {
	changed chan struct{} // signals that the request has changed; capacity 1
	unsaved chan struct{} // signals that a key has been added, or has become used; capacity 1

	mu         sync.Mutex
	added      map[netmap.Key]time.Time
	used       []netmap.Key // the keys that are exempt from eviction, least recently used first
	bytes      int
	wholeUntil time.Time
}

// newDemand returns the demand that a saved map answers.
func newDemand(saved *netmap.Map) *demand {
	d := &demand{changed: make(chan struct{}, 1), unsaved: make(chan struct{}, 1), added: map[netmap.Key]time.Time{}}
	if saved.Scope != nil {
		d.add(time.Now().Add(-2*keyLifetime), saved.Scope.Keys)
	}
	return d
}

func (d *demand) add(now time.Time, keys []netmap.Key) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, k := range keys {
		d.put(k, now)
	}
	d.evict(now)
}

// keep adds the key of an existing name that a task has resolved. Half of the limits is reserved for such keys, so
// that lookups of names that do not exist cannot displace them. Beyond that half, they count as old requests.
func (d *demand) keep(now time.Time, k netmap.Key) {
	if !isValidKey(k) {
		return
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.put(k, now.Add(-keyLifetime))
	if i := slices.Index(d.used, k); i >= 0 {
		d.used = append(slices.Delete(d.used, i, i+1), k)
		return
	}
	d.used = append(d.used, k)
	for len(d.used) > maxKeys/2 || encodedSize(d.used) > maxKeyBytes/2 {
		d.used = d.used[1:]
	}
	notify(d.unsaved)
	d.evict(now)
}

func (d *demand) put(k netmap.Key, at time.Time) {
	previous, known := d.added[k]
	if !isValidKey(k) || previous.After(at) {
		return
	}
	if d.added[k] = at; !known {
		d.bytes += encodedSize(k)
		notify(d.unsaved)
		notify(d.changed)
	}
}

// evict drops the oldest keys until the rest are within the limits.
func (d *demand) evict(now time.Time) {
	if d.withinLimits() {
		return
	}
	candidates := maps.Clone(d.added)
	for _, k := range d.used {
		delete(candidates, k)
	}
	for _, oldest := range slices.SortedFunc(maps.Keys(candidates), d.compareAge) {
		if now.Sub(d.added[oldest]) < keyLifetime {
			d.wholeUntil = now.Add(keyLifetime)
		}
		d.bytes -= encodedSize(oldest)
		if delete(d.added, oldest); d.withinLimits() {
			return
		}
	}
}

func (d *demand) withinLimits() bool { return len(d.added) <= maxKeys && d.bytes <= maxKeyBytes }

func (d *demand) compareAge(a, b netmap.Key) int {
	return cmp.Or(d.added[a].Compare(d.added[b]), cmp.Compare(a, b))
}

// isValidKey rejects keys that name nothing, and that JSON would alter or that would displace all others.
func isValidKey(k netmap.Key) bool { return utf8.ValidString(string(k)) && len(k) <= maxKeyLength }

func (d *demand) has(k netmap.Key) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	_, found := d.added[k]
	return found
}

func encodedSize[K netmap.Key | []netmap.Key](k K) int {
	encoded, _ := json.Marshal(k) // strings always encode
	return len(encoded)
}

// keepWhole requests the whole map until at least the given time.
func (d *demand) keepWhole(until time.Time) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if until.After(d.wholeUntil) {
		d.wholeUntil = until
		notify(d.changed)
	}
}

// current returns the sorted keys, and whether the node needs the whole map instead.
func (d *demand) current(now time.Time) (keys []netmap.Key, whole bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	return slices.Sorted(maps.Keys(d.added)), now.Before(d.wholeUntil)
}
