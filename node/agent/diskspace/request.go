package diskspace

import "context"

// Level is a kind of data that can be deleted. A level is deleted only if all lower levels have not freed enough.
type Level int

const (
	Caches         Level = iota // unused images and fetched files, which count as free space
	Sandboxes                   // the logs and results of finished tasks, oldest first
	Trash                       // deleted volumes, oldest first
	RetainedImages              // the images that services and jobs need to start while the node is offline
)

// Request asks for free space on the disk of a directory.
type Request struct {
	Dir string
	// Missing measures how many more bytes must be freed. It returns 0 if the disk cannot be measured.
	Missing func() int64
	UpTo    Level // the highest level that may be deleted
	// BestEffort deletes data even if that cannot free enough space.
	BestEffort bool
}

// Cache holds data that can be downloaded again.
type Cache struct {
	Dir string
	// UnusedBytes returns how much space Evict can be expected to free.
	UnusedBytes func() int64
	// Evict deletes unused data until enough returns true.
	Evict func(ctx context.Context, enough func() bool) error
	// EvictRetained is like Evict for the level RetainedImages. It may be nil.
	EvictRetained func(ctx context.Context, enough func() bool) error
}
