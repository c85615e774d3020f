package variables

import (
	"maps"
	"net/url"
	"slices"
	"strings"
	"testing"

	"muster/node/feature"
	"muster/node/feature/featuretest"
	"muster/offers/acl"
	"muster/offers/mesos"
	"muster/offers/registry"
)

func isCIUser(name string) bool { return strings.HasPrefix(name, "ci+") }

func TestGroupOwnsVariablesExceptThoseStoredBeforeTheDefault(t *testing.T) {
	terms, adopted := featuretest.Leading(t, featuretest.NewLog()), false
	shop := acl.Grant{Role: acl.Deployer, Group: "/shop"}
	users := acl.Grants{"ann": shop, "bob": shop, "ci": {Role: acl.Deployer}}
	o := NewOwners(terms, &acl.Rules{Users: users}, func() bool { return adopted }, isCIUser)
	must := func(err error) {
		if t.Helper(); err != nil {
			t.Fatal(err)
		}
	}
	expect := func(principal, want, wantGroup string) {
		t.Helper()
		if got, err := o.of(principal); got != want || err != nil || o.groupOf(got) != wantGroup {
			t.Errorf("%s: got %q in %q, %v, want %q in %q", principal, got, o.groupOf(got), err, want, wantGroup)
		}
	}
	table := feature.NewTable[acl.Grant](terms, acl.UsersStore)
	must(table.Update(t.Context(), func(tx *feature.Tx[acl.Grant]) error {
		for name, g := range users {
			tx.Put(name, g)
		}
		return nil
	}))
	for _, name := range []string{"ann", "ci"} {
		_, err := Set(t.Context(), terms.Current(), name, Change{Name: "id", Version: "1"})
		must(err)
	}
	expect("bob", "bob", "/shop")

	b := feature.NewBatch(terms)
	o.RecordUsers(b)
	must(b.Commit(t.Context()))
	adopted = true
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

func TestSingleSignOnUsersKeepEarlierVariablesOnlyInTheirGroups(t *testing.T) {
	log := featuretest.NewLog()
	terms := featuretest.Leading(t, log)
	shop, bank := acl.Grant{Role: acl.Deployer, Group: "/shop"}, acl.Grant{Role: acl.Deployer, Group: "/bank"}
	later := acl.Grants{"ci+weekly": shop, "corp+ann": bank, "corp+ann+rule=shop": shop, "removed": bank}
	maps.Copy(later, acl.Grants{
		"ci+weekly+rule=other": bank, "corp+bob": shop, "corp+bob+rule=bank": bank, "corp+gone": bank,
		"corp+cy": shop, "corp+two": {Role: acl.Deployer, Group: "/mail"},
	})
	o := NewOwners(terms, &acl.Rules{Users: later}, func() bool { return true }, isCIUser)
	must := func(err error) {
		if t.Helper(); err != nil {
			t.Fatal(err)
		}
	}
	table := feature.NewTable[acl.Grant](terms, acl.UsersStore)
	must(table.Update(t.Context(), func(tx *feature.Tx[acl.Grant]) error {
		for _, name := range []string{"corp+ann", "corp+two", "ci+rule:weekly"} { // the others have expired
			tx.Put(name, shop)
		}
		tx.Put("corp+two+rule=bank", bank)
		tx.Put("corp+rule:gone", bank) // a rule for people, with the name of a user
		return nil
	}))
	for _, name := range []string{"ci+weekly", "corp+ann", "corp+bob", "corp+cy", "corp+gone", "corp+two", "removed"} {
		_, err := Set(t.Context(), terms.Current(), name, Change{Name: "id"})
		must(err)
	}
	for _, user := range []string{"corp+bob", "corp+cy"} {
		admit := &registry.AdmitFramework{Framework: &mesos.FrameworkInfo{
			Id: &mesos.FrameworkID{Value: &user}, Name: &user, User: &user, Principal: &user,
			Labels: &mesos.Labels{Labels: []*mesos.Label{{Key: new(acl.GroupLabel), Value: &shop.Group}}},
		}}
		must(log.State.Apply(&registry.Op{Op: &registry.Op_AdmitGroupFramework{AdmitGroupFramework: admit}}))
	}
	must(log.State.Apply(&registry.Op{Op: &registry.Op_RemoveFramework{
		RemoveFramework: &registry.RemoveFramework{FrameworkId: &mesos.FrameworkID{Value: new("corp+cy")}},
	}}))
	if got := o.Unassigned(); !slices.Equal(got, []string{"corp+bob", "corp+cy", "corp+gone"}) {
		t.Errorf("got the unassigned users %q", got)
	}
	b := feature.NewBatch(terms)
	o.RecordUsers(b)
	must(b.Commit(t.Context()))

	for principal, want := range map[string]string{
		"ci+weekly": "ci+weekly", "corp+ann+rule=shop": "corp+ann", "corp+ann": "group:/bank", "removed": "group:/bank",
		"corp+bob": "corp+bob", "corp+cy": "corp+cy", "corp+bob+rule=bank": "group:/bank",
		"ci+weekly+rule=other": "group:/bank", "corp+gone": "group:/bank", "corp+two": "group:/mail",
	} {
		if got, err := o.of(principal); got != want || err != nil {
			t.Errorf("%s: got %q, %v, want %q", principal, got, err, want)
		}
	}
}

func TestOrderOfLoginsDoesNotChangeAPersonsVariables(t *testing.T) {
	const first, second = "corp+ann", "corp+ann+rule=other"
	terms, adopted := featuretest.Leading(t, featuretest.NewLog()), false
	shop, bank := acl.Grant{Role: acl.Deployer, Group: "/shop"}, acl.Grant{Role: acl.Deployer, Group: "/bank"}
	users := acl.Grants{first: bank, second: shop}
	o := NewOwners(terms, &acl.Rules{Users: users}, func() bool { return adopted }, isCIUser)
	must := func(err error) {
		if t.Helper(); err != nil {
			t.Fatal(err)
		}
	}
	expectOwn := func(g acl.Grant) {
		t.Helper()
		for _, name := range []string{first, second} {
			users[name] = g
			if got, err := o.of(name); got != first || err != nil {
				t.Errorf("%s as %s, adopted=%v: got %q, %v, want %q", name, g, adopted, got, err, first)
			}
		}
	}
	table := feature.NewTable[acl.Grant](terms, acl.UsersStore)
	must(table.Update(t.Context(), func(tx *feature.Tx[acl.Grant]) error {
		tx.Put(first, bank)
		tx.Put(second, shop)
		return nil
	}))
	_, err := Set(t.Context(), terms.Current(), first, Change{Name: "id"})
	must(err)
	expectOwn(shop)

	b := feature.NewBatch(terms)
	o.RecordUsers(b)
	must(b.Commit(t.Context()))
	adopted = true
	expectOwn(shop)
	expectOwn(acl.Grant{Role: acl.Admin})
}
