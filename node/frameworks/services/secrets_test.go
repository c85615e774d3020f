package services

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"muster/node/secrets/catalog"
)

const shopWeb = `{"id":"/shop/web","cmd":"x","secrets":{"pw":{"source":"/shop/pw"}},"env":{"PW":{"secret":"pw"}}}`

// setSecret stores a new version of a secret without notifying the Scheduler.
func (w *world) setSecret(name string, deferred bool) {
	item := w.cluster.Secrets.NextVersion(catalog.Secret, name)
	item.Deferred = deferred
	w.cluster.Secrets = w.cluster.Secrets.With(item)
}

func (w *world) wantSecretVersion(id string, want int) {
	w.t.Helper()
	if got := w.s.App(id).Secrets["pw"].Resolved; got != want {
		w.t.Errorf("%s uses version %d, want %d", id, got, want)
	}
}

func (w *world) rollSecrets() {
	w.t.Helper()
	if warnings := w.s.RollSecrets(w.now); len(warnings) > 0 {
		w.t.Fatal(warnings)
	}
	w.take()
}

func newShop(t *testing.T) *world {
	w := newWorld(t)
	w.setSecret("/shop/pw", false)
	w.mustApply(changeOf(t, shopWeb))
	return w
}

func TestUnusableSecretsAreRejected(t *testing.T) {
	w := newShop(t)
	for fields, want := range map[string]string{
		`"secrets":{"pw":{"source":"/shop/pw"}}`:                     "service /blog/web may not use secret /shop/pw",
		`"secrets":{"pw":{"source":"/shop/pw","resolvedVersion":1}}`: "may not use",
		`"secrets":{"pw":{"source":"/blog/pw"}}`:                     "secret /blog/pw does not exist",
		`"configs":{"c":{"source":"/blog/c"}}`:                       "config /blog/c does not exist",
	} {
		_, err := w.s.Apply(w.now, changeOf(t, `{"id":"/blog/web","cmd":"x",`+fields+`}`), false)
		if !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s: got %v, want %q", fields, err, want)
		}
	}
	_, err := w.s.Apply(w.now, changeOf(t, strings.Replace(shopWeb, `pw"}}`, `pw","version":5}}`, 1)), true)
	if !strings.Contains(fmt.Sprint(err), "has no version 5") {
		t.Errorf("got %v", err)
	}
}

func TestSecretDirSourceMovesToTheClusterOnlyWithinItsScope(t *testing.T) {
	w := newWorld(t)
	w.cluster.HasSecretDir = func() bool { return true }
	w.setSecret("/unrelated", false)
	blog := strings.Replace(shopWeb, "/shop/web", "/blog/web", 1)
	w.mustApply(changeOf(t, shopWeb, blog))
	w.setSecret("/shop/pw", false)
	w.rollSecrets()
	w.mustApply(changeOf(t, strings.Replace(blog, `"x"`, `"y"`, 1)))
	w.wantSecretVersion("/shop/web", 1)
	w.wantSecretVersion("/blog/web", 0)
}

func TestNextLeaderRollsAChangedSecret(t *testing.T) {
	w := newShop(t)
	pinned := `{"id":"/shop/pinned","cmd":"x","secrets":{"pw":{"source":"shop/pw","version":1}}}`
	w.mustApply(changeOf(t, pinned))
	before := w.s.App("/shop/web").VersionInfo.LastConfigChange
	w.setSecret("/shop/pw", false)
	w.lead()
	w.s.Tick(w.now)
	w.wantSecretVersion("/shop/web", 2)
	w.wantSecretVersion("/shop/pinned", 1)
	if w.s.App("/shop/web").VersionInfo.LastConfigChange == before {
		t.Error("the instances are not restarted")
	}
}

func TestDeferredSecretWaitsForTheNextUpdate(t *testing.T) {
	w := newShop(t)
	w.setSecret("/shop/pw", true)
	w.rollSecrets()
	scaled, err := w.s.App("/shop/web").Scaled(3)
	if err != nil {
		t.Fatal(err)
	}
	w.mustApply(Change{"/shop/web": scaled})
	w.wantSecretVersion("/shop/web", 1)
	steps, err := w.s.Plan(w.now, Update{Services: changeOf(t, shopWeb), Force: true})
	if got := stepsText(steps); err != nil || got != "Restart /shop/web" {
		t.Errorf("got the plan %q, %v", got, err)
	}
	w.mustApply(Change{"/shop/web": WithRestart(w.s.App("/shop/web"))})
	w.wantSecretVersion("/shop/web", 2)
}

func TestRollInheritsAStuckDeployment(t *testing.T) {
	w := newShop(t)
	d := w.mustApply(changeOf(t, strings.Replace(shopWeb, `"x"`, `"broken"`, 1)))
	w.s.ScheduleRollback(w.now, d, time.Minute)
	w.setSecret("/shop/pw", false)
	w.rollSecrets()
	if _, err := w.s.Apply(w.now, changeOf(t, shopWeb), false); !strings.Contains(fmt.Sprint(err), "locked") {
		t.Errorf("got %v, want the user's deployment to keep its lock", err)
	}
	w.s.Tick(w.now.Add(time.Minute))
	if cmd := w.s.App("/shop/web").Cmd; cmd != "x" {
		t.Errorf("after the deadline the command is %q, want x", cmd)
	}
	w.wantSecretVersion("/shop/web", 2) // a rollback never brings back an old secret
}

func TestRollDoesNotLockTheService(t *testing.T) {
	w := newShop(t)
	if err := w.s.Cancel(w.now, w.s.Deployments()[0].ID); err != nil {
		t.Fatal(err)
	}
	w.setSecret("/shop/pw", false)
	w.rollSecrets()
	if n := len(w.s.Deployments()); n != 1 {
		t.Fatalf("got %d deployments, want 1", n)
	}
	if _, err := w.s.Apply(w.now, changeOf(t, strings.Replace(shopWeb, `"x"`, `"y"`, 1)), false); err != nil {
		t.Error(err)
	}
}

// A rollback, which a deployer can schedule, starts the replaced definition with the latest secrets and images.
func TestDefinitionThatRollbackWouldRestoreStaysProtected(t *testing.T) {
	w := newShop(t)
	privileged := w.s.App("/shop/web")
	if _, err := w.s.Apply(w.now, changeOf(t, `{"id":"/shop/web","cmd":"x","user":"nobody"}`), true); err != nil {
		t.Fatal(err)
	}
	next := w.cluster.Secrets.NextVersion(catalog.Secret, "/shop/pw")
	uses := w.s.SecretUses(&next, &next)
	if len(uses) != 1 || uses[0].Confined("/shop") || uses[0].Changes {
		t.Errorf("got %+v, want one use that is not confined and restarts nothing", uses)
	}
	if uses := w.s.SecretUses(nil, nil); len(uses) > 0 {
		t.Errorf("the secret cannot be removed: %+v", uses)
	}
	if !slices.Contains(w.s.Definitions(true), privileged) {
		t.Error("the replaced definition is not listed, so its images are not protected")
	}
}

func TestChangeOfOneSecretDoesNotResolveOtherServices(t *testing.T) {
	w := newShop(t)
	w.setSecret("/shop/other", false)
	other := w.cluster.Secrets.NextVersion(catalog.Secret, "/shop/other")
	w.setSecret("/shop/pw", false)
	if uses := w.s.SecretUses(&other, &other); len(uses) > 0 {
		t.Errorf("got the uses %+v", uses)
	}
	w.s.RollUsersOf(w.now, &other)
	w.wantSecretVersion("/shop/web", 1)

	w.s.RollUsersOf(w.now, &catalog.Item{Kind: catalog.Secret, Name: "/shop/pw"})
	w.wantSecretVersion("/shop/web", 2)
}
