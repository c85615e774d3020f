package secrets

import (
	"bytes"
	"errors"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"muster/node/feature"
	"muster/node/feature/featuretest"
	"muster/node/secrets/catalog"
	"muster/offers/registry"
)

type login struct{ User, Password string }

// logins is a cluster with one encrypted table.
type logins struct {
	*cluster
	store   *Store
	table   *feature.Table[login]
	endTerm func()
	full    atomic.Pointer[string] // the store whose writes fail, or nil
}

func withLogins(t *testing.T, importance feature.Importance, test func(*logins)) {
	synctest.Test(t, func(t *testing.T) {
		log := featuretest.NewLog()
		l := &logins{cluster: &cluster{t: t, state: log.State, terms: featuretest.Terms(log)}, endTerm: func() {}}
		log.Before = func(op *registry.Op) error {
			if store := l.full.Load(); store != nil && op.UpdatedEntries()[0].GetStore() == *store {
				return syscall.ENOSPC
			}
			return nil
		}
		l.table = feature.NewTable[login](l.terms, "logins").Encrypted(importance, func(l *login) { l.Password = "" })
		l.lead("a")
		defer func() { l.endTerm() }()
		test(l)
	})
}

func (l *logins) lead(peer string) {
	l.endTerm()
	l.store = l.start(peer)
	l.terms.SetKeys(l.store)
	var term *feature.Term
	term, l.endTerm = l.terms.Begin(l.t.Context(), 1)
	l.store.encryptPlainRecords(term)
	synctest.Wait()
}

func (l *logins) put(password string) error {
	return l.table.UpdateRecord(l.t.Context(), "k", func(r *login) { *r = login{"ann", password} })
}

func (l *logins) expect(password string, inPlainText bool) {
	l.t.Helper()
	synctest.Wait()
	got, err := l.table.List()
	var stored []byte
	l.terms.Read(func(s *registry.State) { stored = s.Entry("logins", "k") })
	if err != nil || got["k"] != (login{"ann", password}) || bytes.Contains(stored, []byte("hunter")) != inPlainText {
		l.t.Fatalf("read %v, %v from %q; want %q, in plain text: %v", got, err, stored, password, inPlainText)
	}
}

// putPlain stores a record without encrypting it.
func (l *logins) putPlain(key, value string) {
	entry := &registry.Entry{Store: new("logins"), Key: &key, Value: []byte(value)}
	l.check(l.terms.Current().Commit(l.t.Context(), registry.UpdateEntriesOp(entry)))
}

const plainLogin = `{"User":"ann","Password":"hunter2","Unknown":1}`

func TestNewLeaderEncryptsPlainRecords(t *testing.T) {
	withLogins(t, feature.Essential, func(l *logins) {
		l.putPlain("k", plainLogin)
		l.putPlain("damaged", "{")
		if !l.terms.Current().HasUnencrypted() || l.store.KeyNeedsExport() {
			l.t.Fatal("want a plain record to be reported, and no key to export")
		}

		l.lead("a")
		l.check(l.table.Update(l.t.Context(), func(tx *feature.Tx[login]) error {
			if got := tx.Encoded(); string(got["k"]) != plainLogin || string(got["damaged"]) != "{" {
				l.t.Errorf("the records have changed: %q", got)
			}
			tx.Delete("damaged")
			return nil
		}))
		l.expect("hunter2", false)
		if l.terms.Current().HasUnencrypted() || !l.store.KeyNeedsExport() {
			l.t.Error("want no plain record, and a key to export")
		}
	})
}

func TestPlainRecordsStayUntilTheKeyIsUnlocked(t *testing.T) {
	for _, importance := range []feature.Importance{feature.Essential, feature.Expendable} {
		withLogins(t, importance, func(l *logins) {
			exported, err := l.store.ExportKey(l.t.Context())
			l.check(err)
			l.putPlain("k", plainLogin)
			l.lead("restored")
			l.expect("hunter2", true)

			l.check(l.store.ImportKey(l.t.Context(), exported))
			time.Sleep(time.Minute)
			l.expect("hunter2", false)
		})
	}
}

func TestImportOfTheKeyEncryptsPlainRecordsBeforeItReturns(t *testing.T) {
	withLogins(t, feature.Essential, func(l *logins) {
		exported, err := l.store.ExportKey(l.t.Context())
		l.check(err)
		l.putPlain("k", plainLogin)
		l.lead("restored")

		request := httptest.NewRequestWithContext(l.t.Context(), http.MethodPut, "/", nil)
		_, err = l.store.serveImport(request, catalog.Key{Key: exported})
		l.check(err)
		l.expect("hunter2", false)
	})
}

func TestPlainRecordsSurviveFailedCommits(t *testing.T) {
	for _, store := range []string{StoreName, "logins"} {
		withLogins(t, feature.Essential, func(l *logins) {
			l.putPlain("k", plainLogin)
			l.full.Store(&store)
			l.lead("a")
			l.expect("hunter2", true)

			l.full.Store(nil)
			time.Sleep(time.Minute)
			l.expect("hunter2", false)
		})
	}
}

func TestFirstPasswordOfAnExpendableKeyMakesItEssential(t *testing.T) {
	withLogins(t, feature.Essential, func(l *logins) {
		_, err := l.store.EnsureRecordKey(l.t.Context(), feature.Expendable)
		l.check(err)
		l.putPlain("k", plainLogin)
		l.lead("a")
		l.lead("restored")
		if err := l.store.updateKeyring(l.t.Context()); !errors.Is(err, ErrLocked) {
			l.t.Errorf("got %v, want the key not to be replaced", err)
		}
	})
}

func TestRecordsSurviveRotationAndRestore(t *testing.T) {
	withLogins(t, feature.Essential, func(l *logins) {
		ctx := l.t.Context()
		l.quorum = []string{"standby"}
		l.check(l.put("hunter2"))
		l.set(l.store, "/s", "collects garbage")
		l.check(l.store.RotateKey(ctx, false))
		exported, err := l.store.ExportKey(ctx)
		l.check(err)

		l.endTerm()
		l.terms.SetKeys(l.start("standby"))
		l.expect("hunter2", false) // without a leader

		l.lead("restored")
		l.expect("", false)
		if err := l.table.UpdateRecord(ctx, "k", func(r *login) { r.User = "bob" }); !errors.Is(err, ErrLocked) {
			l.t.Fatalf("overwriting a locked record: got %v", err)
		}
		l.check(l.table.UpdateRecord(ctx, "other", func(r *login) { r.User = "bob" }))
		if err := l.table.UpdateRecord(ctx, "other", func(r *login) { r.Password = "x" }); !errors.Is(err, ErrLocked) {
			l.t.Fatalf("adding a password without the key: got %v", err)
		}
		l.check(l.store.ImportKey(ctx, exported))
		l.expect("hunter2", false)

		l.lead("without-key")
		l.check(l.store.RotateKey(ctx, true))
		l.expect("", false)
		l.check(l.put("hunter3"))
		l.expect("hunter3", false)
	})
}

func TestOnlyAnExpendableKeyIsReplacedWhenMissing(t *testing.T) {
	for use, do := range map[string]func(*logins){
		"":       func(*logins) {},
		"secret": func(l *logins) { l.set(l.store, "/s", "x") },
		"export": func(l *logins) { _, err := l.store.ExportKey(l.t.Context()); l.check(err) },
		"record": func(l *logins) { _, err := l.store.EnsureRecordKey(l.t.Context(), feature.Essential); l.check(err) },
	} {
		withLogins(t, feature.Expendable, func(l *logins) {
			l.check(l.put("hunter2"))
			do(l)
			l.lead("restored")
			err, want := l.store.updateKeyring(l.t.Context()), ""
			if needed := use != ""; errors.Is(err, ErrLocked) != needed || InUse(l.state) != needed {
				l.t.Fatalf("after the use %q: got %v", use, err)
			} else if !needed {
				want = "hunter3"
			}
			l.check(l.put("hunter3"))
			l.expect(want, false)
		})
	}
}

func TestKeyNeedsExportAfterFirstUseAndRotation(t *testing.T) {
	withLogins(t, feature.Essential, func(l *logins) {
		after := func(err error, want bool) {
			l.t.Helper()
			if l.check(err); l.store.KeyNeedsExport() != want {
				l.t.Errorf("got %v, want %v", !want, want)
			}
		}
		ctx := l.t.Context()
		_, err := l.store.EnsureRecordKey(ctx, feature.Expendable)
		after(err, false)
		after(l.put("hunter2"), true)
		_, err = l.store.ExportKey(ctx)
		after(err, false)
		after(l.store.RotateKey(ctx, false), true)
	})
}
