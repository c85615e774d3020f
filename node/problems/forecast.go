package problems

import (
	"fmt"
	"maps"
	"slices"
	"time"
)

// ExpiryMargin is how long before its expiry a token or a supplied certificate is reported. A certificate is
// not reported before the last quarter of its lifetime, so that a short one can be renewed first.
const ExpiryMargin = 14 * 24 * time.Hour

// Token is a token in use that expires soon, or has expired recently.
type Token struct {
	ID      string
	User    string // "" for a join token
	Expires time.Time
	Days    int // its whole lifetime
	Join    JoinOptions
}

// JoinOptions holds the options of a join token, which its successor must have too. The defaults would admit a voter.
type JoinOptions struct {
	Role, Pool  string
	Labels      map[string]string
	RemoveAfter time.Duration // 0 unless the nodes are temporary
	Uses        uint32        // that remain; 0 means unlimited
}

func (o JoinOptions) formatFlags() string {
	flags := Remedyf("--role %s --uses %d", o.Role, o.Uses)
	if o.Pool != "" {
		flags += Remedyf(" --pool %s", o.Pool)
	}
	for _, key := range slices.Sorted(maps.Keys(o.Labels)) {
		flags += Remedyf(" --label %s", key+"="+o.Labels[key])
	}
	if o.RemoveAfter > 0 {
		flags += Remedyf(" --temporary --remove-after %v", o.RemoveAfter)
	}
	return flags
}

// DiskShortage is upcoming work for which a disk lacks space.
type DiskShortage struct {
	Service   string `json:"service,omitempty"` // whose next backup it is; "" for the next release of muster
	Directory string `json:"directory"`
	Needed    int64  `json:"needed"` // bytes
	Spare     int64  `json:"spare"`  // bytes; includes caches, and excludes the reserve
}

func (f *findings) checkTokens(s *Snapshot) {
	for _, t := range s.Tokens {
		holder := "nodes join with it"
		remedy := fmt.Sprintf("run `muster token create %s --ttl %dd`, and give the new token to new nodes",
			t.Join.formatFlags(), t.Days)
		if t.User != "" {
			holder = "it belongs to user " + t.User
			remedy = Remedyf("run `muster user token create %s --ttl %dd`, give the new token to the client, "+
				"and run `muster user token rm %s`", t.User, t.Days, t.ID)
		}
		p := f.addf(TokenExpiring, t.ID, "%s, and it is valid until %s", holder, formatTime(t.Expires))
		if p.Remedy = remedy; !s.Time.Before(t.Expires) {
			p.Summary = "Token " + p.Subject.Name + " has expired"
		}
	}
}

func (f *findings) checkDiskShortages(s *Snapshot) {
	for n, r := range s.currentReports() {
		if r.LowDiskSpace > 0 { // DiskNearlyFull has the same remedy
			continue
		}
		for _, d := range r.DiskShortages[:min(len(r.DiskShortages), maxPerReport)] {
			work := "the next release of muster"
			if d.Service != "" {
				work = "the next backup of " + d.Service
			}
			f.addNode(DiskSpaceShort, n, "%s needs about %d MiB in %s, which has %d MiB to spare",
				work, d.Needed>>20+1, d.Directory, max(d.Spare, 0)>>20).part = d.Service + " " + d.Directory
		}
	}
}
