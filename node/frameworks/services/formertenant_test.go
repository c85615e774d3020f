package services

import (
	"testing"

	"muster/offers/tenant"
)

func TestComposeServiceStaysMarkedAfterItsLastDeployerIsRemoved(t *testing.T) {
	const fields = `"cmd":"x","instances":0,"labels":{"muster.compose.project":"blog"}}`
	w, directory := newWorld(t), tenant.Directory{Tenants: []string{"/shop"}}
	w.cluster.Tenants = func() tenant.Directory { return directory }
	w.playLines("lead", `run :: {"id":"/shop/db",`+fields, `run :: {"id":"/blog/db",`+fields)
	directory = tenant.Directory{}
	w.playLines("lead", "restart /shop/db")
	if d := NetworkDefinitions(w.entries); len(d) != 2 || d[0].WasTenant || !d[1].WasTenant {
		t.Errorf("want only /shop/db to be marked, got %+v", d)
	}
	w.playLines("stop /shop/db", `run :: {"id":"/shop/db",`+fields)
	if d := NetworkDefinitions(w.entries); len(d) != 2 || d[1].WasTenant {
		t.Errorf("want the new service to be unmarked, got %+v", d)
	}
}

func TestServiceKeepsItsTeamAfterItsLastDeployerIsRemoved(t *testing.T) {
	w, directory := newWorld(t), tenant.Directory{}
	w.cluster.Tenants = func() tenant.Directory { return directory }
	w.playLines("lead", `run :: {"id":"/shop/eu/db","cmd":"x","instances":0}`)
	for _, c := range []struct {
		teams []string
		want  string
	}{
		{[]string{"/blog"}, ""},
		{[]string{"/shop"}, "/shop"},
		{[]string{"/shop", "/shop/eu"}, "/shop/eu"},
		{[]string{"/shop"}, "/shop/eu"},
		{nil, "/shop/eu"},
	} {
		directory = tenant.Directory{Tenants: c.teams, Teams: c.teams}
		w.s.RecordTenants()
		w.playLines("wait 1s", "lead")
		if d := NetworkDefinitions(w.entries); len(d) != 1 || d[0].Team != c.want {
			t.Errorf("with the teams %v: got %+v, want the team %q", c.teams, d, c.want)
		}
	}
}
