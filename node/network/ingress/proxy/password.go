package proxy

import (
	"context"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"hash/maphash"
	"net/http"
	"net/netip"
	"net/url"
	"runtime"
	"sync/atomic"
	"time"

	"golang.org/x/crypto/bcrypt"

	"muster/node/secrets/routesecret"
)

const (
	passwordTimeout = 10 * time.Second // how long a request may wait for its turn to run bcrypt
	clientQueues    = 32               // per file; a hash of the client's address selects one
)

// passwords checks HTTP Basic credentials against the password files of the routes.
//
// bcrypt is slow on purpose, and any client can make the proxy run it. A check therefore passes three queues: that of
// its client, that of its file, and that of the proxy. Clients of one file take turns, the files take turns, and at
// most half of the CPUs run bcrypt. A password that has been accepted before passes no queue.
type passwords struct {
	files   atomic.Pointer[map[string]*passwordFile] // by the name of the secret
	workers queue
	compare func(hash, password []byte) error

	key  string // for the digests of accepted passwords
	seed maphash.Seed
}

// passwordFile is immutable.
type passwordFile struct {
	users  map[string]*passwordUser
	decoy  []byte // is checked for an unknown user, so that the time of a response does not reveal the names
	queues *fileQueues
}

type fileQueues struct {
	clients [clientQueues]queue
	file    queue
}

type passwordUser struct {
	hash     []byte
	accepted atomic.Pointer[[]byte] // the digest of the password that has last matched the hash
}

// queue admits as many goroutines as its capacity, in the order of their arrival.
type queue chan struct{}

func newPasswords() *passwords {
	p := &passwords{
		workers: make(queue, max(1, runtime.GOMAXPROCS(0)/2)), compare: bcrypt.CompareHashAndPassword,
		key: rand.Text(), seed: maphash.MakeSeed(),
	}
	p.files.Store(&map[string]*passwordFile{})
	return p
}

// load replaces the password files. A user whose hash is unchanged needs no new check. It omits a file that it cannot
// parse, whose routes then deny all requests.
func (p *passwords) load(texts map[string]string) {
	previous, files := *p.files.Load(), map[string]*passwordFile{}
	for name, text := range texts {
		if hashes, err := routesecret.ParsePasswords([]byte(text)); err == nil {
			files[name] = newPasswordFile(hashes, previous[name])
		}
	}
	p.files.Store(&files)
}

func newPasswordFile(hashes map[string]string, previous *passwordFile) *passwordFile {
	if previous == nil {
		previous = &passwordFile{queues: &fileQueues{file: make(queue, 1)}}
		for i := range previous.queues.clients {
			previous.queues.clients[i] = make(queue, 1)
		}
	}

	f := &passwordFile{users: map[string]*passwordUser{}, queues: previous.queues}
	for name, hash := range hashes {
		user := previous.users[name]
		if user == nil || string(user.hash) != hash {
			user = &passwordUser{hash: []byte(hash)}
		}
		f.users[name] = user
		f.decoy = user.hash
	}
	return f
}

// authenticate sets x.user if the request has a valid password. If it returns false, it has responded.
func (p *passwords) authenticate(x *exchange) bool {
	file := (*p.files.Load())[x.route.PasswordSecret]
	if file == nil {
		errorPage(x, http.StatusServiceUnavailable, "The ingress cannot check your password.")
		return false
	}
	name, password, ok := x.request.BasicAuth()
	if !ok {
		requestPassword(x)
		return false
	}

	ok, err := p.check(x.request.Context(), file, x.from.client, name, password)
	if err != nil {
		x.Header().Set("Retry-After", "10")
		errorPage(x, http.StatusTooManyRequests, "Too many passwords are waiting to be checked.")
		return false
	}
	if !ok {
		requestPassword(x)
		return false
	}
	x.user = name
	x.request.Header.Del("Authorization")
	return true
}

func requestPassword(x *exchange) {
	realm := x.route.Host + (&url.URL{Path: x.route.Path}).EscapedPath()
	x.Header().Set("WWW-Authenticate", `Basic realm="`+realm+`", charset="UTF-8"`)
	errorPage(x, http.StatusUnauthorized, "This route requires a user name and a password.")
}

// check reports whether a password is valid. It returns an error if the check could not start in time.
func (p *passwords) check(
	ctx context.Context, f *passwordFile, client netip.Addr, name, password string,
) (bool, error) {
	mac := hmac.New(sha256.New, []byte(p.key))
	mac.Write([]byte(password))
	user, digest := f.users[name], mac.Sum(nil)
	if user.hasAccepted(digest) {
		return true, nil
	}

	ctx, cancel := context.WithTimeout(ctx, passwordTimeout)
	defer cancel()
	for _, q := range []queue{f.queues.clients[p.queueOf(client)], f.queues.file, p.workers} {
		select {
		case q <- struct{}{}:
			defer func() { <-q }()
		case <-ctx.Done():
			return false, ctx.Err()
		}
		if user.hasAccepted(digest) { // a browser sends many requests together
			return true, nil
		}
	}

	if user == nil {
		_ = p.compare(f.decoy, []byte(password)) // only takes the time
		return false, nil
	}
	if p.compare(user.hash, []byte(password)) != nil {
		return false, nil
	}
	user.accepted.Store(&digest)
	return true, nil
}

func (p *passwords) queueOf(client netip.Addr) uint64 {
	if client.Is6() {
		client = netip.PrefixFrom(client, ipv6ClientBits).Masked().Addr()
	}
	return maphash.Comparable(p.seed, client) % clientQueues
}

// hasAccepted returns false for a nil user.
func (u *passwordUser) hasAccepted(digest []byte) bool {
	if u == nil {
		return false
	}
	accepted := u.accepted.Load()
	return accepted != nil && hmac.Equal(*accepted, digest)
}
