package proxy

import (
	"errors"
	"math"
	"net/http"
	"net/netip"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	lru "github.com/hashicorp/golang-lru/v2"
	"golang.org/x/sys/unix"
	"golang.org/x/time/rate"

	"muster/node/netmap/route"
)

// admit applies the route's list of addresses and its rate limit. If it returns false, it has responded.
func (p *Proxy) admit(x *exchange) bool {
	if !x.route.AdmitsAddress(x.from.client) {
		errorPage(x, http.StatusForbidden, "This route does not admit your IP address.")
		return false
	}
	if wait := p.limiters.take(x.route, x.from.client, x.began); wait > 0 {
		x.Header().Set("Retry-After", strconv.Itoa(int(math.Ceil(wait.Seconds()))))
		errorPage(x, http.StatusTooManyRequests, "You have exceeded this route's rate limit.")
		return false
	}
	return true
}

// authenticate sets x.user if the route requires a password or a login. If it returns false, it has responded.
func (p *Proxy) authenticate(x *exchange) bool {
	switch {
	case x.route.Login == "" && x.route.PasswordSecret == "":
		return true
	case p.isReadOnly(p.cfg.Dir): // the daemon can neither update nor delete the files with users and passwords
		errorPage(x, http.StatusServiceUnavailable, "The ingress cannot check your credentials.")
		return false
	case x.route.Login != "":
		return p.requireSession(x)
	}
	return p.passwords.authenticate(x)
}

func isOnReadOnlyFileSystem(dir string) bool {
	return errors.Is(unix.Access(dir, unix.W_OK), unix.EROFS)
}

// hasOtherProtectedRoute reports whether a host has a protected route besides the matched one.
func (t *table) hasOtherProtectedRoute(host string, matched *pool) bool {
	return slices.ContainsFunc(t.servingPools(host), func(p *pool) bool { return p != matched && p.IsProtected() })
}

// evadesProtection reports whether a path has matched a route only because of its spelling, while a backend could take
// it for that of another, protected route. Some backends ignore case or a final newline. They resolve ".." in too many
// ways to list, and browsers never send it, so it always counts.
func (t *table) evadesProtection(host string, u *url.URL, matched *pool) bool {
	if !t.hasOtherProtectedRoute(host, matched) {
		return false
	}

	for _, lenient := range slices.Concat(lenientPaths(u.Path), lenientPaths(decodeExceptSlashes(u))) {
		if strings.Contains(lenient+"/", "/../") {
			return true
		}
		lenient = strings.ToLower(cleanPath(strings.TrimSpace(lenient)))
		for _, p := range t.servingPools(host) {
			if !hasPathPrefix(lenient, strings.ToLower(strings.TrimPrefix(p.Path, route.ExactPath))) {
				continue
			}
			if p == matched {
				break
			}
			if p.IsProtected() {
				return true
			}
		}
	}
	return false
}

// deletePathOverrides deletes the headers with which a client can change the path that some backends serve. IIS and PHP
// frameworks replace the path, and Gunicorn removes SCRIPT_NAME from its start.
func deletePathOverrides(h http.Header) {
	for name := range h {
		switch strings.Map(foldHeaderRune, name) {
		case "x-original-url", "x-rewrite-url", "script-name":
			delete(h, name)
		}
	}
}

var hostInPath = regexp.MustCompile(`^//+[^/]*`)

// lenientPaths returns a path as backends see it that drop ";" parameters, accept backslashes, or take "//x/admin" for
// the path /admin on the host x.
func lenientPaths(requested string) []string {
	return []string{
		pathParameters.ReplaceAllString(strings.ReplaceAll(requested, `\`, "/"), ""),
		strings.ReplaceAll(pathParameters.ReplaceAllString(requested, ""), `\`, "/"),
		hostInPath.ReplaceAllString(requested, ""),
	}
}

const (
	// maxLimitedClients limits the memory of all rate limits to about 30 MB. The client that has been idle longest is
	// forgotten first.
	maxLimitedClients = 100_000
	// ipv6ClientBits is the size of the network that counts as one client, which can choose any address in it.
	ipv6ClientBits = 64
)

// rateLimiters holds a token bucket for each recent client of a route with a rate limit.
type rateLimiters struct {
	buckets *lru.Cache[bucketKey, *rate.Limiter]
}

type bucketKey struct {
	route  poolKey
	limit  route.RateLimit
	client netip.Addr
}

func newRateLimiters() rateLimiters {
	buckets, _ := lru.New[bucketKey, *rate.Limiter](maxLimitedClients) // fails only if the size is not positive
	return rateLimiters{buckets}
}

// take counts a request and returns 0, or else returns how long the client has to wait.
func (l rateLimiters) take(p *pool, client netip.Addr, now time.Time) time.Duration {
	if p.RateLimit.PerSecond == 0 {
		return 0
	}
	if client.Is6() {
		client = netip.PrefixFrom(client, ipv6ClientBits).Masked().Addr()
	}

	key := bucketKey{p.key(), p.RateLimit, client}
	bucket, found := l.buckets.Get(key)
	if !found {
		bucket = rate.NewLimiter(rate.Limit(p.RateLimit.PerSecond), p.RateLimit.Burst)
		if concurrent, found, _ := l.buckets.PeekOrAdd(key, bucket); found {
			bucket = concurrent
		}
	}
	if bucket.AllowN(now, 1) {
		return 0
	}
	missing := 1 - bucket.TokensAt(now)
	return max(time.Duration(missing/p.RateLimit.PerSecond*float64(time.Second)), time.Nanosecond)
}
