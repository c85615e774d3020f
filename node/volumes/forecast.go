package volumes

import (
	"cmp"
	"errors"
	"io/fs"
	"maps"
	"os"
	"slices"
	"sync"
	"time"

	"golang.org/x/sys/unix"
)

// forecastPeriod is how long a scheduled backup predicts the next one. It covers a monthly schedule.
const forecastPeriod = 32 * 24 * time.Hour

// Shortage is a disk that cannot take the next scheduled backup of a service, if that is as large as the last one.
type Shortage struct {
	Service, Directory string
	Needed, Spare      int64 // bytes
}

// backupSize is the space that a scheduled backup has needed.
type backupSize struct {
	service string
	time    time.Time
	claims  []claim // one for each of the node's disks
	// store is set if the backup has left too little space on another file system. That may be a server that stops
	// responding, so only backups measure it.
	store *Shortage
}

// forecast holds the latest backupSize by the directory of its first volume. The zero value is empty.
type forecast struct {
	mu    sync.Mutex
	sizes map[string]backupSize
}

// recordBackupSize is called after a successful backup to a place, which may be nil. claims are from backupClaims.
func (s *Server) recordBackupSize(c *call, to *place, claims []claim, archiveBytes int64) {
	if to == nil || !to.Scheduled {
		return
	}
	size, isLocal := backupSize{service: c.Service, time: time.Now()}, false
	for _, one := range claims {
		if one.dir == to.directory && one.least == 0 {
			one.least, isLocal = archiveBytes, true
		}
		if at := slices.IndexFunc(size.claims, func(o claim) bool { return sameDisk(o.dir, one.dir) }); at >= 0 {
			size.claims[at].least += one.least
		} else {
			size.claims = append(size.claims, one)
		}
	}
	var st unix.Statfs_t
	if !isLocal && unix.Statfs(to.directory, &st) == nil { // fails for a bucket, which has no size
		if free := int64(st.Bavail) * int64(st.Bsize); st.Blocks > 0 && free < archiveBytes {
			size.store = &Shortage{c.Service, to.directory, archiveBytes, free}
		}
	}
	s.forecast.mu.Lock()
	defer s.forecast.mu.Unlock()
	if s.forecast.sizes == nil {
		s.forecast.sizes = map[string]backupSize{}
	}
	maps.DeleteFunc(s.forecast.sizes, func(_ string, old backupSize) bool { return old.isOutdated() })
	s.forecast.sizes[c.volumes[0].Dir] = size
}

func (b backupSize) isOutdated() bool { return time.Since(b.time) > forecastPeriod }

// Shortages returns the disks that cannot take the next backups. It knows the backups since the daemon has started.
func (s *Server) Shortages() (found []Shortage) {
	s.forecast.mu.Lock()
	sizes := maps.Clone(s.forecast.sizes)
	s.forecast.mu.Unlock()
	for volume, size := range sizes {
		if _, err := os.Stat(volume); errors.Is(err, fs.ErrNotExist) || size.isOutdated() {
			continue
		}
		if size.store != nil {
			found = append(found, *size.store)
		}
		for _, one := range size.claims {
			if spare, fits := s.Fits(one.dir, one.least); !fits {
				found = append(found, Shortage{size.service, one.dir, one.least, spare})
			}
		}
	}
	slices.SortFunc(found, func(a, b Shortage) int {
		return cmp.Or(cmp.Compare(a.Service, b.Service), cmp.Compare(a.Directory, b.Directory))
	})
	return found
}

// Fits reports whether the disk of a directory can take a number of bytes above its reserve, after evicting caches. If
// it cannot, spare is the number that it can take. A disk that cannot be measured fits: the agent reports its failure.
func (s *Server) Fits(dir string, bytes int64) (spare int64, fits bool) {
	spare, err := s.spareBytes(dir)
	if err != nil || bytes <= max(spare, 0) {
		return spare, true
	}
	spare += s.cfg.Agent.CachedBytes(dir)
	return spare, bytes <= spare
}
