package storage

import (
	"errors"
	"strings"
	"testing"
)

func TestDeletionSelectsVolumesAsDockerDoes(t *testing.T) {
	named := func(dir string) []Query { return []Query{{Source: Source{Named, "shop_" + dir}, Dir: dir}} }
	for want, d := range map[string]Deletion{
		"anonymous.v pg17":            {Named: named("pg17"), Services: []string{"db"}},
		"pg17":                        {Named: named("pg17"), Services: []string{"renamed"}},
		"anonymous.v pg15 pg17":       {NoFile: true},
		"anonymous.v bind.files pg15": {All: true, External: named("pg17")},
	} {
		s := Reconcile(Record{}, Cluster{
			Users: map[string]User{"/shop/db": {Name: "db", Mounts: map[string]Location{"/v": {"/shop/db", "anonymous.v"}}}},
			Disks: []Disk{
				{Service: "/shop/db", Paths: []string{"anonymous.v", "bind.files", "pg15", "pg17"}},
				{Paths: []string{"external"}},
			},
		})
		reasons := s.SelectForDeletion(d)
		var deleted []string
		for _, v := range s.Volumes {
			if reasons[v] == "" {
				deleted = append(deleted, v.Path)
			}
		}
		if got := strings.Join(deleted, " "); got != want || !s.KeepsData("/shop/db", reasons) {
			t.Errorf("%+v deletes %q, want %q and the service kept", d, got, want)
		}
	}
}

func TestServiceWithUnlistedDiskIsKept(t *testing.T) {
	s := Reconcile(Record{}, Cluster{Disks: []Disk{{Service: "/shop/db", Err: errors.New("offline")}}})
	if !s.KeepsData("/shop/db", s.SelectForDeletion(Deletion{})) {
		t.Error("the service would be deleted with directories that are not known")
	}
}

func TestDeletingAllForgetsOnlyMissingExternalVolumes(t *testing.T) {
	external := func(node string) *Volume { return &Volume{Path: node, Node: node, External: true} }
	s := Reconcile(Record{Volumes: []*Volume{external("removed"), external("offline")}},
		Cluster{Disks: []Disk{{Node: "offline", Err: errors.New("offline")}}})
	if s.SelectForDeletion(Deletion{All: true}); len(s.Volumes) != 1 || s.Volumes[0].Node != "offline" {
		t.Errorf("got %v, want only the volume of the offline node", s.Volumes)
	}
}

func TestNewVolumeGetsUnusedLocation(t *testing.T) {
	at := Location{"/shop/db", "data"}
	s := State{Vacated: []Location{at}}
	for _, want := range []string{"data~2", "data~3"} {
		if got := s.Create(Source{Named, want}, Instance, at).Path; got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

func TestCopyOfAVolumeIsNotTakenForIt(t *testing.T) {
	for dir, want := range map[string]bool{
		"data": true, "data~2": true, "data~faeb4b4d": false, "data~12345678": false, "data~2~faeb4b4d": false,
	} {
		s := Reconcile(Record{}, Cluster{Disks: []Disk{{Node: "n1", Paths: []string{"compose/" + dir}}}})
		q := Query{Source: Source{Named, "shop_data"}, Dir: "data"}
		if got := s.Claim(q) != nil; got != want {
			t.Errorf("%s: got claimed=%v, want %v", dir, got, want)
		}
		q.Mounted = s.Volumes[0]
		if s.Claim(q) != q.Mounted {
			t.Errorf("%s: the mounted directory was replaced", dir)
		}
	}
}

func TestSharedVolumeFollowsItsOnlyCopy(t *testing.T) {
	v := &Volume{Path: "compose/data", Scope: Shared, Node: "n1"}
	Reconcile(Record{Volumes: []*Volume{v}}, Cluster{Disks: []Disk{{Node: "n1"}, {Node: "n2", Paths: []string{v.Path}}}})
	if v.Node != "n2" {
		t.Errorf("the volume would start empty on %s", v.Node)
	}
}

func FuzzDecode(f *testing.F) {
	f.Add([]byte(`{"format": 1, "volumes": [{"path": "compose/a", "sources": [{"kind": "volume", "name": "a"}]}]}`))
	f.Add([]byte(`{"format": 1, "volumes": [null], "moves": [{}], "vacated": [{}]}`))
	f.Fuzz(func(t *testing.T, text []byte) {
		r, err := Decode(text)
		if err != nil {
			return
		}
		s := Reconcile(r, Cluster{})
		s.SelectForDeletion(Deletion{})
		if text, err = s.Encode(); err == nil {
			_, err = Decode(text)
		}
		if err != nil {
			t.Error(err)
		}
	})
}
