package imageclient

import (
	"testing"
	"time"

	"muster/node/apitypes"
)

func TestChunksFollowTheSpeedOfTheLink(t *testing.T) {
	c := chunkSizer{size: firstChunk}
	for _, step := range []struct {
		sent int64
		took time.Duration
		want int64
	}{
		{500, 50 * time.Millisecond, firstChunk},
		{firstChunk, 5 * time.Second, firstChunk},
		{firstChunk, 60 * time.Millisecond, 1 << 20},
		{1 << 20, 100 * time.Millisecond, apitypes.MaxImageChunk},
		{500, 50 * time.Millisecond, apitypes.MaxImageChunk},
		{4 << 20, 8 * time.Second, 1 << 20},
		{1 << 20, 0, apitypes.MaxImageChunk},
	} {
		c.record(step.sent, step.took)
		if c.size != step.want {
			t.Errorf("after %d bytes in %v: got %d, want %d", step.sent, step.took, c.size, step.want)
		}
	}
}
