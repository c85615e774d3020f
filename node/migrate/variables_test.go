package migrate

import (
	"encoding/json"
	"maps"
	"strconv"
	"testing"

	"muster/offers/acl"
	"muster/offers/mesos"
	"muster/offers/registry"
	"muster/offers/registry/gate"
)

func deployerEntry(name, group string) *registry.Entry {
	value, _ := json.Marshal(acl.Grant{Role: acl.Deployer, Group: group})
	return put(acl.UsersStore, name, value)
}

func applyAll(t *testing.T, s *registry.State, ops ...*registry.Op) {
	t.Helper()
	for _, op := range ops {
		if err := s.Apply(op); err != nil {
			t.Fatal(err)
		}
	}
}

func storeVariables(t *testing.T, s *registry.State, owners ...string) {
	t.Helper()
	for _, owner := range owners {
		v := &registry.Variable{Principal: &owner, Space: new("/"), Name: new("id"), Version: []byte("1")}
		applyAll(t, s, &registry.Op{Op: &registry.Op_StoreVariable{StoreVariable: &registry.StoreVariable{Variable: v}}})
	}
}

func expectVariableOwners(t *testing.T, s *registry.State, want map[string]string) {
	t.Helper()
	got := map[string]string{}
	for owner, groups := range s.Entries("variable-owners") {
		got[owner] = string(groups)
	}
	if !maps.Equal(got, want) {
		t.Errorf("got the owners %v, want %v", got, want)
	}
}

func TestUsersKeepTheirVariablesInTheirGroups(t *testing.T) {
	s := stateWith(t, deployerEntry("ann", "/shop"), deployerEntry("bob", "/shop"), deployerEntry("cy", ""))
	storeVariables(t, s, "ann", "cy", "no-user")
	migrateState(t, s)
	expectVariableOwners(t, s, map[string]string{"ann": `["/shop"]`})

	// A leader of 0.7.0 takes over.
	storeVariables(t, s, "bob")
	applyAll(t, s, registry.UpdateEntriesOp(deployerEntry("ann", "/bank")))
	migrateState(t, s)
	expectVariableOwners(t, s, map[string]string{"ann": `["/bank","/shop"]`, "bob": `["/shop"]`})
}

func TestSingleSignOnUsersKeepTheirVariablesWithoutALogin(t *testing.T) {
	s := stateWith(t,
		deployerEntry("corp+rule:shop", "/shop"), deployerEntry("corp+rule:bank", "/bank"),
		deployerEntry("ci+rule:weekly", "/mail"), deployerEntry("ci+rule:daily", "/lab"),
		deployerEntry("corp+ann+rule=removed", "/old"))
	storeVariables(t, s, "corp+ann", "corp+bob", "corp+cy", "ci+weekly")
	admit := &registry.AdmitFramework{Framework: &mesos.FrameworkInfo{
		Id: &mesos.FrameworkID{Value: new("f")}, Name: new("f"), User: new("u"), Principal: new("corp+cy"),
		Labels: &mesos.Labels{Labels: []*mesos.Label{{Key: new(acl.GroupLabel), Value: new("/etl")}}},
	}}
	applyAll(t, s, &registry.Op{Op: &registry.Op_AdmitGroupFramework{AdmitGroupFramework: admit}})

	migrateState(t, s)
	expectVariableOwners(t, s, map[string]string{
		"corp+ann": `["/bank","/old","/shop"]`, "corp+bob": `["/bank","/shop"]`, "corp+cy": `["/bank","/etl","/shop"]`,
		"ci+weekly": `["/mail"]`,
	})
}

func TestVariablesStoredOutsideOfAGroupStayOutOfItInALaterCluster(t *testing.T) {
	s := stateWith(t, put("version", "edition", []byte("2")), deployerEntry("ann", "/shop"))
	storeVariables(t, s, "ann")
	migrateState(t, s)
	expectVariableOwners(t, s, nil)
	if VariablesStayWithUsers(s) {
		t.Error("variables stay with their users, although 0.7.0 stores them by group here")
	}
}

func TestVariablesStayWithUsersWhileThePreviousReleaseWouldLookThere(t *testing.T) {
	for edition, want := range map[int]bool{0: true, edition050: true, edition060: false, edition070: false} {
		s := stateWith(t, put("version", "edition", []byte(strconv.Itoa(edition))))
		if got := VariablesStayWithUsers(s); got != want {
			t.Errorf("edition %d: got %t, want %t", edition, got, want)
		}
		applyAll(t, s, registry.RaiseFormatOp(gate.Current))
		if VariablesStayWithUsers(s) {
			t.Errorf("edition %d: variables stay with their users after the upgrade", edition)
		}
	}
}
