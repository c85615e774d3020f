package variables

import (
	"net/url"
	"testing"

	"muster/node/feature/featuretest"
	"muster/offers/acl"
	"muster/offers/registry"
)

// recordGroups stores what the migration would for a person.
func recordGroups(t *testing.T, o *Owners, person string, groups ...string) {
	t.Helper()
	for _, group := range groups {
		if err := o.recordGroup(t.Context(), person, group); err != nil {
			t.Fatal(err)
		}
	}
}

func never(*registry.State) bool { return false }

func TestGroupOwnsVariablesExceptThoseOfRecordedUsers(t *testing.T) {
	terms := featuretest.Leading(t, featuretest.NewLog())
	shop := acl.Grant{Role: acl.Deployer, Group: "/shop"}
	users := acl.Grants{"ann": shop, "bob": shop, "ci": {Role: acl.Deployer}}
	o := NewOwners(terms, &acl.Rules{Users: users}, never)
	must := func(err error) {
		if t.Helper(); err != nil {
			t.Fatal(err)
		}
	}
	expect := func(principal, want, wantGroup string) {
		t.Helper()
		if got, err := o.of(t.Context(), principal); got != want || err != nil || o.groupOf(got) != wantGroup {
			t.Errorf("%s: got %q in %q, %v, want %q in %q", principal, got, o.groupOf(got), err, want, wantGroup)
		}
	}
	for _, name := range []string{"ann", "ci"} {
		_, err := Set(t.Context(), terms.Current(), name, Change{Name: "id", Version: "1"})
		must(err)
	}
	recordGroups(t, o, "ann", "/shop")
	recordGroups(t, o, "bob", "/shop")

	must(o.deleteUnusedRecord(t.Context(), "ann"))
	expect("ann", "ann", "/shop")
	expect("bob", "group:/shop", "/shop")
	expect("ci", "ci", "")
	for _, c := range []struct {
		name  string
		grant acl.Grant
		want  bool
	}{
		{"ci", shop, true}, {"ci", acl.Grant{}, true}, {"ci", acl.Grant{Role: acl.Admin}, false},
		{"ann", shop, false}, {"ann", acl.Grant{Role: acl.Deployer, Group: "/bank"}, true}, {"bob", acl.Grant{}, false},
	} {
		if size, err := o.InaccessibleBytes(c.name, c.grant); (size > 0) != c.want || err != nil {
			t.Errorf("%s as %+v: got %d inaccessible bytes, %v", c.name, c.grant, size, err)
		}
	}

	users["ann"], users["ci"] = acl.Grant{Role: acl.Deployer, Group: "/bank"}, shop // later users with the same names
	expect("ann", "group:/bank", "/bank")
	expect("ci", "group:/shop", "/shop")

	users["ann"] = shop
	must(Expunge(t.Context(), terms.Current(), "ann", url.Values{"name": {"id"}, "version": {"1"}}))
	expect("ann", "group:/shop", "/shop")

	for _, name := range []string{"ann", "bob"} { // variables that they store as admins stay out of the group
		users[name] = acl.Grant{Role: acl.Admin}
		_, err := Quota{Owners: o}.set(t.Context(), terms.Current(), name, name, Change{Name: "private"})
		must(err)
		users[name] = shop
		expect(name, "group:/shop", "/shop")
	}
}

func TestOrderOfLoginsDoesNotChangeAPersonsVariables(t *testing.T) {
	const first, second = "corp+ann", "corp+ann+rule=other"
	terms, users := featuretest.Leading(t, featuretest.NewLog()), acl.Grants{}
	o := NewOwners(terms, &acl.Rules{Users: users}, never)
	if _, err := Set(t.Context(), terms.Current(), first, Change{Name: "id"}); err != nil {
		t.Fatal(err)
	}
	recordGroups(t, o, first, "/shop")

	for _, g := range []acl.Grant{{Role: acl.Deployer, Group: "/shop"}, {Role: acl.Admin}} {
		for _, name := range []string{first, second} {
			users[name] = g
			if got, err := o.of(t.Context(), name); got != first || err != nil {
				t.Errorf("%s as %s: got %q, %v, want %q", name, g, got, err, first)
			}
		}
	}
}

func TestVariablesStoredDuringTheUpgradeStayWithTheirUser(t *testing.T) {
	terms, mayRollBack := featuretest.Leading(t, featuretest.NewLog()), true
	shop := acl.Grant{Role: acl.Deployer, Group: "/shop"}
	rules := &acl.Rules{Users: acl.Grants{"ann": shop, "bob": shop}}
	o := NewOwners(terms, rules, func(*registry.State) bool { return mayRollBack })
	expect := func(principal, want string) {
		t.Helper()
		if got, err := o.of(t.Context(), principal); got != want || err != nil {
			t.Fatalf("%s: got %q, %v, want %q", principal, got, err, want)
		}
	}

	expect("ann", "ann")
	expect("bob", "bob")
	if _, err := Set(t.Context(), terms.Current(), "ann", Change{Name: "id"}); err != nil {
		t.Fatal(err)
	}

	mayRollBack = false
	expect("ann", "ann")
	expect("bob", "group:/shop")
}
