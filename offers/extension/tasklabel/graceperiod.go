package tasklabel

import "time"

// VolumeGracePeriod is the default kill grace period of services and jobs with a writable volume. The agent applies it,
// and the scheduler allows for it before it replaces a task with OfflineStop.
const VolumeGracePeriod = 30 * time.Second
