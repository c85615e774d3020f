package services

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"muster/node/secrets/catalog"
)

const protectedRoute = `{"host":"a.test","certificateSecret":"/shop/tls","passwordSecret":"shop/users"}`

func exposing(id, routes string) string {
	return `{"id":"` + id + `","cmd":"x","portDefinitions":[{"name":"http"}],"expose":[` + routes + `]}`
}

// newProtectedShop has a service with protectedRoute. Every value that is read afterwards is unusable.
func newProtectedShop(t *testing.T) *world {
	w := newWorld(t)
	for _, name := range []string{"/shop/tls", "/shop/users", "/shop/other"} {
		w.setSecret(name, false)
	}
	w.mustApply(changeOf(t, exposing("/shop/web", protectedRoute)))
	w.cluster.CheckRouteValue = func(name string, version int, _ catalog.RouteUse) error {
		return fmt.Errorf("version %d of %s is unusable", version, name)
	}
	return w
}

func TestRouteNeedsUsableSecretsInItsScope(t *testing.T) {
	w := newProtectedShop(t)
	for _, c := range []struct{ id, route, field, want string }{
		{"/shop/web", `"certificateSecret":"/shop/missing"`, "certificateSecret", "does not exist"},
		{"/shop/web", `"certificateSecret":"/shop/tls"`, "certificateSecret", "/shop/tls is unusable"},
		{"/shop/web", `"passwordSecret":"/shop/other"`, "passwordSecret", "/shop/other is unusable"},
		{"/blog/web", `"passwordSecret":"/shop/users"`, "passwordSecret", "may not use secret /shop/users"},
		{"/blog/web", `"passwordSecret":"/blog/../shop/users"`, "passwordSecret", "is invalid"},
	} {
		_, err := w.s.Apply(w.now, changeOf(t, exposing(c.id, `{"host":"b.test",`+c.route+`}`)), true)
		if got := fmt.Sprint(err); !strings.Contains(got, "/expose(0)/"+c.field) || !strings.Contains(got, c.want) {
			t.Errorf("%s: got %v, want %q", c.route, err, c.want)
		}
	}
}

func TestUnchangedRouteIsCheckedOnlyAgainstAStagedValue(t *testing.T) {
	w := newProtectedShop(t)
	update := changeOf(t, strings.Replace(exposing("/shop/web", protectedRoute), `"x"`, `"y"`, 1))
	preview := func(assumed ...catalog.Reference) error {
		defer w.s.AssumeSecrets(assumed...)()
		_, err := w.s.Preview(w.now, Update{Services: update, Force: true})
		return err
	}

	if err := errors.Join(preview(), preview(catalog.Reference{Kind: catalog.Secret, Name: "/shop/tls"})); err != nil {
		t.Errorf("an expired certificate blocks an update: %v", err)
	}
	err := preview(catalog.Reference{Kind: catalog.Secret, Name: "/shop/tls", Version: 2})
	if !strings.Contains(fmt.Sprint(err), "version 2 of /shop/tls is unusable") {
		t.Errorf("got %v", err)
	}
}

func TestHostHasOneCertificateSecret(t *testing.T) {
	w := newProtectedShop(t)
	w.cluster.CheckRouteValue = nil
	const other = `{"host":"a.test","path":"/api","certificateSecret":"/shop/other"}`
	for _, text := range []string{
		exposing("/shop/api", other), exposing("/shop/web", protectedRoute+","+other),
		exposing("/shop/api", `{"host":"a.test","path":"/api"}`),
	} {
		_, err := w.s.Apply(w.now, changeOf(t, text), true)
		if !strings.Contains(fmt.Sprint(err), "a host has one certificate") {
			t.Errorf("%s: got %v", text, err)
		}
	}
	w.mustApply(changeOf(t, exposing("/shop/api", strings.Replace(other, "/shop/other", "shop/tls", 1))))
}

func TestRouteUsesItsSecretsWithoutRestarts(t *testing.T) {
	w := newProtectedShop(t)
	before := w.s.App("/shop/web")
	w.setSecret("/shop/tls", false)
	w.rollSecrets()
	if w.s.App("/shop/web") != before {
		t.Error("a new certificate has changed the service")
	}

	narrowed, _ := w.cluster.Secrets(catalog.Secret, "/shop/tls")
	narrowed.Scope = catalog.Scope{Group: "/blog"}
	uses := w.s.SecretUses(&narrowed, &narrowed)
	if len(uses) != 2 || uses[1].Name != "/shop/users" || uses[1].Broken != "" {
		t.Fatalf("got %+v", uses)
	}
	if u := uses[0]; u.Broken == "" || u.Changes || len(u.Routes) != 1 || u.Routes[0].Host != "a.test" {
		t.Errorf("got %+v", u)
	}
	if uses[1].Confined("/shop") {
		t.Error("a deployer may set the passwords of a service without an image, which has more rights")
	}
}
