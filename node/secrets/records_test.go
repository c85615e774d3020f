package secrets

import (
	"bytes"
	"errors"
	"testing"
	"testing/synctest"

	"muster/node/feature"
	"muster/node/feature/featuretest"
	"muster/offers/registry"
)

type login struct{ User, Password string }

// logins is a cluster with one encrypted table.
type logins struct {
	*cluster
	store    *Store
	table    *feature.Table[login]
	oldVoter bool
	endTerm  func()
}

func withLogins(t *testing.T, importance feature.Importance, test func(*logins)) {
	synctest.Test(t, func(t *testing.T) {
		log := featuretest.NewLog()
		l := &logins{cluster: &cluster{t: t, state: log.State, terms: featuretest.Terms(log)}, endTerm: func() {}}
		log.Before = func(op *registry.Op) error {
			if op.GetUpdateFormat5Entries() != nil && l.oldVoter {
				return registry.ErrTooNew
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
	l.store.migrateRecords(term)
	synctest.Wait()
}

func (l *logins) put(password string) error {
	return l.table.UpdateRecord(l.t.Context(), "k", func(r *login) { *r = login{"ann", password} })
}

func (l *logins) expect(password string, inPlainText bool) {
	l.t.Helper()
	synctest.Wait()
	got, err := l.table.List()
	stored := l.state.Entry("logins", "k")
	if err != nil || got["k"] != (login{"ann", password}) || bytes.Contains(stored, []byte("hunter")) != inPlainText {
		l.t.Fatalf("read %v, %v from %q; want %q, in plain text: %v", got, err, stored, password, inPlainText)
	}
}

func TestUpgradedClusterEncryptsOnlyOnRequest(t *testing.T) {
	withLogins(t, feature.Essential, func(l *logins) {
		l.check(l.put("hunter2"))
		l.lead("a")
		l.expect("hunter2", true)
		if found, err := l.terms.Current().HasUnencrypted(); !found || l.store.encryptsRecords() {
			l.t.Fatalf("the record is not reported, or the format was raised: %v", err)
		}
		l.check(l.terms.Current().Commit(l.t.Context(), registry.UpdateEntriesOp()))
		l.check(l.put("hunter3"))
		l.expect("hunter3", true)
		l.check(l.store.EnableEncryption(l.t.Context()))
		l.expect("hunter3", false)
		l.lead("a")
		l.check(l.put("hunter4"))
		l.expect("hunter4", false)
	})
}

func TestRecordsSurviveRotationAndRestore(t *testing.T) {
	withLogins(t, feature.Essential, func(l *logins) {
		ctx := l.t.Context()
		l.store.cfg.Version.Created, l.quorum = 1, []string{"standby"}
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
			l.store.cfg.Version.Created = 1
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
		after(l.store.EnableEncryption(ctx), false)
		after(l.put("hunter2"), true)
		_, err := l.store.ExportKey(ctx)
		after(err, false)
		after(l.store.RotateKey(ctx, false), true)
	})
}
