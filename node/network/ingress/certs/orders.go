package certs

import (
	"cmp"
	"crypto/x509"
	"maps"
	"net/url"
	"path"
	"slices"
	"strings"
	"time"

	"golang.org/x/net/publicsuffix"

	"muster/node/netmap/route"
)

// The interval between two assignments of a host doubles within these limits. They respect the Let's Encrypt limit of
// five failed validations per host per hour.
const (
	minOrderInterval = orderTimeout + time.Minute
	maxOrderInterval = time.Hour
)

// orderQueue runs on the leader and decides which certificate is ordered next. It is not stored. The nodes repeat their
// schedules to a new leader.
type orderQueue struct {
	paces map[string]orderPace // by entry key
	nodes map[string]lastSync  // by peer
}

// orderPace delays a new order of a certificate while an earlier order is running or has recently failed.
type orderPace struct {
	next     time.Time
	interval time.Duration
}

// lastSync is the latest exchange with an ingress node.
type lastSync struct {
	at         time.Time
	thumbprint string
	deferred   map[string]time.Duration // see Schedule
}

func newOrderQueue() *orderQueue {
	return &orderQueue{paces: map[string]orderPace{}, nodes: map[string]lastSync{}}
}

func (q *orderQueue) recordSync(c Cluster, peer, thumbprint string, s Schedule, now time.Time) {
	q.nodes[peer] = lastSync{now, thumbprint, s.Deferred}
	maps.DeleteFunc(q.nodes, func(peer string, _ lastSync) bool { return !c.IsIngress(peer) })
	maps.DeleteFunc(q.paces, func(_ string, p orderPace) bool { return now.Sub(p.next) > maxOrderInterval })
}

// allKnow reports whether all responsive ingress nodes can answer the challenges for an account key.
func (q *orderQueue) allKnow(thumbprint string, now time.Time) bool {
	for _, n := range q.nodes {
		if n.thumbprint != thumbprint && now.Sub(n.at) < syncInterval+syncTimeout {
			return false
		}
	}
	return true
}

func (q *orderQueue) isDeferred(host string, now time.Time) bool {
	for _, n := range q.nodes {
		if now.Sub(n.at) < min(n.deferred[host], maxRetryAfter) {
			return true
		}
	}
	return false
}

// assign picks a host for which the requesting node should order a certificate, or returns "". Renewals come first, by
// expiry. New hosts take turns, so that failing hosts cannot block the others.
func (q *orderQueue) assign(c Cluster, r Request, now time.Time) string {
	next := func(host string) time.Time { return q.paces[c.acmeKey(r.Directory, host)].next }
	hosts := slices.DeleteFunc(c.dueHosts(r, now), func(host string) bool {
		return now.Before(next(host)) || q.isDeferred(host, now)
	})
	if len(hosts) == 0 {
		return ""
	}
	expiry, never := c.acmeExpiries(), now.AddDate(100, 0, 0)
	host := slices.MinFunc(hosts, func(a, b string) int {
		byExpiry := cmp.Or(expiry[a], never).Compare(cmp.Or(expiry[b], never))
		return cmp.Or(byExpiry, next(a).Compare(next(b)), strings.Compare(a, b))
	})
	key := c.acmeKey(r.Directory, host)
	interval := min(max(2*q.paces[key].interval, minOrderInterval), maxOrderInterval)
	q.paces[key] = orderPace{now.Add(interval), interval}
	return host
}

// dueHosts returns the hosts that need a certificate from the requesting node's CA.
func (c Cluster) dueHosts(r Request, now time.Time) (due []string) {
	var files []*x509.Certificate
	for key, value := range c.entries {
		if strings.HasPrefix(key, fileKeys) {
			if leaf := leafOf(value); leaf != nil && now.Before(leaf.NotAfter) {
				files = append(files, leaf)
			}
		}
	}
	publicCA := isLetsEncrypt(r.Directory)
	for host, source := range c.Hosts {
		covers := func(leaf *x509.Certificate) bool { return leaf.VerifyHostname(host) == nil }
		if !source.AllowsACME() || strings.HasPrefix(host, "*.") ||
			source != route.ACMECertificate && (slices.ContainsFunc(files, covers) || publicCA && !isPublicName(host)) {
			continue
		}
		leaf := leafOf(c.entries[c.acmeKey(r.Directory, host)])
		if leaf == nil || renewalDue(leaf, now) || slices.Contains(r.Schedule.Renew, renewalID(leaf)) {
			due = append(due, host)
		}
	}
	return due
}

// acmeExpiries returns when each host's last ACME certificate expires, including those of earlier series.
func (c Cluster) acmeExpiries() map[string]time.Time {
	expiry := map[string]time.Time{}
	for key, value := range c.entries {
		if strings.HasPrefix(key, acmeKeys) {
			if leaf, host := leafOf(value), path.Base(key); leaf != nil && leaf.NotAfter.After(expiry[host]) {
				expiry[host] = leaf.NotAfter
			}
		}
	}
	return expiry
}

// isLetsEncrypt recognizes the CA that is known to reject private names. Any other CA may be a private one.
func isLetsEncrypt(directory string) bool {
	u, err := url.Parse(directory)
	return err == nil && strings.HasSuffix(u.Hostname(), ".api.letsencrypt.org")
}

// isPublicName reports whether a host is below a top-level domain of the public DNS.
func isPublicName(host string) bool {
	suffix, icann := publicsuffix.PublicSuffix(host)
	return (icann || strings.Contains(suffix, ".")) && strings.Contains(host, ".") && !strings.HasSuffix(host, ".arpa")
}
