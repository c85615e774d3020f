package services

import (
	"fmt"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"muster/node/netmap/route"
)

func applyDefinitions(t *testing.T, w *world, texts ...string) error {
	t.Helper()
	c := Change{}
	for _, text := range texts {
		a, err := defined(text)
		if err != nil {
			t.Fatal(err)
		}
		c[a.ID] = a
	}
	_, err := w.s.Apply(w.now, c, true)
	return err
}

func TestNetworkDefinitions(t *testing.T) {
	w := newWorld(t)
	if err := applyDefinitions(t, w, `{"id":"/plain","cmd":"x","labels":{"expose":"\"expose\":["}}`,
		`{"id":"/host","cmd":"x","portDefinitions":[{"port":1,"protocol":"udp"},{"port":2,"name":"http"},{"port":3}],
			"expose":[{"host":"A.org.","path":"/api/","protocol":"H2C"},{"listen":22,"port":3}]}`,
		`{"id":"/pod","allowFrom":["/host"],"networks":[{"mode":"container/bridge"}],
			"expose":[{"host":"b.org","port":80,"certificate":"acme","redirectHttp":true}],
			"containers":[{"name":"c","exec":{"command":{"shell":"x"}},"resources":{"cpus":1,"mem":32},
				"endpoints":[{"name":"web","containerPort":80}]}]}`); err != nil {
		t.Fatal(err)
	}
	writes, _, _ := w.s.TakeOutput()
	entries := map[string][]byte{}
	for _, e := range writes {
		entries[e.GetKey()] = e.Value
	}
	want := []NetworkDefinition{
		{ID: "/host", Routes: []route.Route{
			{Host: "a.org", Path: "/api", PortName: "http", H2C: true, Certificate: "auto"},
			{Listen: 22, PortIndex: 1, Certificate: "auto"},
		}, Ports: []DeclaredPort{{Port: 1}, {Name: "http", Port: 2}, {Port: 3}}},
		{ID: "/plain", Ports: []DeclaredPort{{Name: "default", Port: 10000}}},
		{ID: "/pod", AllowFrom: []string{"/host"}, Routes: []route.Route{
			{Host: "b.org", PortName: "web", Port: 80, RedirectHTTP: true, Certificate: "acme"},
		}},
	}
	if diff := cmp.Diff(want, NetworkDefinitions(entries)); diff != "" {
		t.Error(diff)
	}
}

func TestExposeConflicts(t *testing.T) {
	service := func(id, expose string) string { return `{"id":"` + id + `","cmd":"x","expose":[` + expose + `]}` }
	for _, c := range []struct {
		change []string
		want   string
	}{
		{[]string{service("/b", `{"host":"A.org","path":"/"}`)}, "/b cannot use a.org, because /a already exposes it"},
		{[]string{service("/b", `{"listen":22}`)}, "/b cannot use TCP port 22, because /a"},
		{[]string{service("/b", `{"host":"a.org","path":"/b","certificate":"none"}`)}, `but /a has "auto"`},
		{[]string{service("/b", `{"host":"b"}`), service("/c", `{"host":"b"}`)}, "/c cannot use b, because /b"},
		{[]string{service("/b", `{"host":"a.org","path":"/b"}`)}, ""},
		{[]string{service("/a", ``), service("/b", `{"host":"a.org"}`)}, ""},
	} {
		w := newWorld(t)
		if err := applyDefinitions(t, w, service("/a", `{"host":"a.org"},{"listen":22}`)); err != nil {
			t.Fatal(err)
		}
		err := applyDefinitions(t, w, c.change...)
		if (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: got %v, want %q", c.change, err, c.want)
		}
	}
}

func TestExposingRestartsNothingButDelaysLaterKills(t *testing.T) {
	w, instance := newWorld(t), &Instance{}
	instance.Service = "/a"
	if err := applyDefinitions(t, w, `{"id":"/a","cmd":"x"}`); err != nil {
		t.Fatal(err)
	}
	config := w.s.App("/a").VersionInfo.LastConfigChange
	if p := w.s.drainPolicy(instance); p != nil {
		t.Errorf("a service that is not exposed has the kill policy %v", p)
	}
	if err := applyDefinitions(t, w, `{"id":"/a","cmd":"x","expose":[{"host":"a"}],"allowFrom":["/b"]}`); err != nil {
		t.Fatal(err)
	}
	if got := w.s.App("/a").VersionInfo.LastConfigChange; got != config {
		t.Errorf("the configuration version changed from %s to %s", config, got)
	}
	if p := w.s.drainPolicy(instance); p.GetShutdownDelay().GetNanoseconds() != 5e9 || p.GracePeriod != nil {
		t.Errorf("the kill policy is %v, want only a delay of 5 s", p)
	}
}

func TestPublishConflicts(t *testing.T) {
	service := func(id, ports string) string { return `{"id":"` + id + `","cmd":"x","publish":[` + ports + `]}` }
	for _, c := range []struct {
		change []string
		want   string
	}{
		{[]string{service("/b", `{"port":80,"address":"::1"}`)}, "/b cannot publish [::1]:80/tcp, because /a already"},
		{[]string{service("/b", `{"port":81}`)}, "because /a already publishes 127.0.0.1:81/tcp"},
		{[]string{service("/b", `{"port":82}`), service("/c", `{"port":82}`)}, "/c cannot publish 82/tcp, because /b"},
		{[]string{service("/b", `{"port":80,"protocol":"udp"},{"port":81,"address":"127.0.0.2"}`)}, ""},
		{[]string{service("/a", ``), service("/b", `{"port":80}`)}, ""},
	} {
		w := newWorld(t)
		setupErr := applyDefinitions(t, w, service("/a", `{"port":80},{"port":81,"address":"127.0.0.1"}`))
		err := applyDefinitions(t, w, c.change...)
		if setupErr != nil || (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: got %v after %v, want %q", c.change, err, setupErr, c.want)
		}
	}
}

func TestRangeConflictsOnEachOfItsPorts(t *testing.T) {
	service := func(id string, ports [2]int) string {
		return fmt.Sprintf(`{"id":%q,"cmd":"x","networks":[{"mode":"container/bridge"}],
			"publish":[{"port":%d,"endPort":%d,"nodes":"instances"}]}`, id, ports[0], ports[1])
	}
	media := [2]int{2000, 3000}
	for other, conflicts := range map[[2]int]bool{
		{1999, 0}: false, {2500, 0}: true, {3000, 0}: true, {3001, 0}: false, {2100, 2200}: true, {3001, 4000}: false,
	} {
		for _, order := range [][2][2]int{{media, other}, {other, media}} {
			w := newWorld(t)
			setupErr := applyDefinitions(t, w, service("/a", order[0]))
			err := applyDefinitions(t, w, service("/b", order[1]))
			if setupErr != nil || strings.Contains(fmt.Sprint(err), "already publishes") != conflicts {
				t.Errorf("%v: got %v after %v, want a conflict = %t", order, err, setupErr, conflicts)
			}
		}
	}
}
