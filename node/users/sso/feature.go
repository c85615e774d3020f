package sso

import (
	"context"
	"hash/maphash"
	"log/slog"
	"net/http"
	"sync"
	"time"

	"muster/isolate/lib/backoff"
	"muster/node/feature"
	"muster/node/users"
	"muster/node/users/audit"
)

const (
	// Store is the store in the replicated state that has one entry per provider.
	Store = "sso-providers"

	// loginTimeout covers discovery, two forms of client authentication, keys, UserInfo and the write.
	loginTimeout = 5*fetchTimeout + 5*time.Second
	// expiryInterval batches the removal of expired tokens, because every node fetches the users after each change.
	expiryInterval = 5 * time.Minute
)

// Config holds the dependencies of a Feature. All fields are required.
type Config struct {
	Node      string // this node's name
	Terms     *feature.Terms
	Users     *users.Store
	SyncAfter func(feature.Handler) feature.Handler // updates this node's copy of the users before the response
	Caller    func(*http.Request) (users.Caller, error)
	Audit     func(audit.Record)
	Log       *slog.Logger
}

// Feature is the feature.Feature for single sign-on.
type Feature struct {
	cfg       Config
	providers *feature.Table[Provider]
	now       func() time.Time
	signedIn  chan struct{} // capacity 1
	changing  sync.RWMutex  // keeps a login from using a rule whose users are being removed

	seed                       maphash.Seed
	bySource, byMember, byUser feature.MemberLimit
	denials                    feature.MemberLimit // of their audit records, by route

	mu         sync.Mutex
	transports map[string]*transport // by provider
}

// New returns a Feature, and adds its providers and rules to the credentials that cfg.Users lists.
func New(cfg Config) *Feature {
	providers := feature.NewTable[Provider](cfg.Terms, Store).Encrypted(feature.Essential, (*Provider).redact)
	f := &Feature{
		cfg: cfg, providers: providers, now: time.Now,
		signedIn: make(chan struct{}, 1), seed: maphash.MakeSeed(), transports: map[string]*transport{},
		bySource: feature.MemberLimit{Interval: time.Second / 5, Burst: 200},
		byMember: feature.MemberLimit{Interval: time.Second / 50, Burst: 1000},
		byUser:   feature.MemberLimit{Interval: 2 * time.Second, Burst: 60},
	}
	cfg.Users.AddCredentialSource(f.listCredentials)
	return f
}

// Routes implements feature.Feature.
func (f *Feature) Routes() []feature.Route {
	public := func(pattern string, handle feature.Handler) feature.Route {
		return feature.Route{
			Pattern: pattern, Handle: f.byMember.WrapConfined(handle), Receive: f.receiveAnonymous, Timeout: loginTimeout,
			Audience: feature.Everyone, Forwarders: feature.AnyMember, AllowConfined: true,
			Audit: feature.AuditNever, // signIn and auditDenials write the records
		}
	}
	issue := func(pattern string, handle feature.Handler) feature.Route {
		rt := public(pattern, f.auditDenials(handle))
		rt.Receive = func(next feature.Handler) feature.Handler { return f.receiveAnonymous(f.cfg.SyncAfter(next)) }
		return rt
	}
	change := func(pattern string, maxBody int64, handle feature.Handler) feature.Route {
		return feature.Route{
			Pattern: pattern, Handle: handle, MaxBody: maxBody, Timeout: 2 * fetchTimeout,
			Forwarders: feature.Operators, Receive: f.cfg.SyncAfter,
		}
	}
	const provider, rule = Path + "/{name}", Path + "/{name}/rules/{rule}"
	return []feature.Route{
		public("GET "+users.LoginPath, feature.JSON(f.listChoices)),
		public("POST "+users.LoginBeginPath, feature.JSONBody(f.begin)),
		issue("POST "+users.LoginFinishPath, feature.JSONBody(f.finish)),
		issue("POST "+users.LoginExchangePath, feature.JSONBody(f.exchange)),
		{Pattern: "GET " + Path, Handle: feature.JSON(f.listProviders), Forwarders: feature.Operators},
		change("PATCH "+provider, feature.DefaultMaxBody, feature.JSONBody(f.setProvider)),
		change("DELETE "+provider, feature.DefaultMaxBody, feature.JSON(f.removeProvider)),
		change("PUT "+rule, maxRuleBody, feature.JSONBody(f.setRule)),
		change("DELETE "+rule, feature.DefaultMaxBody, feature.JSON(f.removeRule)),
	}
}

// Lead implements feature.Feature.
func (f *Feature) Lead(t *feature.Term) {
	t.Go(f.expireLoop)
	t.Go(f.restrictGoogleRules)
}

// Gauges implements feature.Feature.
func (*Feature) Gauges(func(string, float64)) {}

func (f *Feature) scheduleExpiry() { backoff.Wake(f.signedIn) }

// expireLoop removes expired tokens and their users. It sets no timer while providers have no users.
func (f *Feature) expireLoop(ctx context.Context) {
	for {
		remaining, err := f.cfg.Users.ExpireExternal(ctx)
		if err != nil && ctx.Err() == nil {
			f.cfg.Log.Warn("failed to remove expired single sign-on users; retrying", "err", err)
		} else if !remaining {
			select {
			case <-f.signedIn:
			case <-ctx.Done():
			}
		}
		if !backoff.Sleep(ctx, expiryInterval) {
			return
		}
	}
}

func (f *Feature) transportOf(p Provider) *transport {
	f.mu.Lock()
	defer f.mu.Unlock()
	if t := f.transports[p.Name]; t == nil || t.ca != p.CA || t.issuer != p.Issuer {
		f.transports[p.Name] = newTransport(p.Settings, f.now)
	}
	return f.transports[p.Name]
}
