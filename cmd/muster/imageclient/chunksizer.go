package imageclient

import (
	"time"

	"muster/node/apitypes"
)

const (
	firstChunk = 128 << 10       // bytes
	chunkTime  = 2 * time.Second // how long one upload request should take
)

// chunkSizer chooses the size of the upload requests of one image. Each costs a round trip, but a node waits only a
// minute for a body, so they start small and then follow the link's speed.
type chunkSizer struct{ size int64 }

// record adapts the size to a request that has succeeded.
func (c *chunkSizer) record(sent int64, took time.Duration) {
	if sent < c.size && took < chunkTime { // the time of a small blob is mostly the round trip
		return
	}
	fits := sent * int64(chunkTime) / int64(max(took, time.Millisecond))
	c.size = max(firstChunk, min(fits, 8*c.size, apitypes.MaxImageChunk)) // a shaped link allows short bursts
}
