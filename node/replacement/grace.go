package replacement

import "time"

// GracePeriod is how long a member must stay unresponsive while its replacement asks to join. After an outage of their
// site or a change of leader, the new machine could otherwise merely be the first of the two to connect.
const GracePeriod = time.Minute

// maxRequestGap is the longest pause between two join requests that does not count as an outage.
const maxRequestGap = 2 * time.Minute

// Grace measures the grace period of one replacement. The zero value has seen no request.
type Grace struct{ first, last time.Time }

// Request records a join request, and returns the remaining time.
func (g *Grace) Request(now time.Time) time.Duration {
	if now.Sub(g.last) > maxRequestGap {
		g.first = now
	}
	g.last = now
	return max(0, GracePeriod-now.Sub(g.first))
}
