package storage

import "testing"

func TestProjectsWithOneGroupKeepSeparateVolumes(t *testing.T) {
	data := Location{Path: "compose/data"}
	other := map[string]User{"/my-app/db": {
		Mounts: map[string]Location{"/v": data, "/own": {"/my-app/db", "own"}}, Scopes: map[string]Scope{"data": Shared},
	}}
	disks := []Disk{{Node: "a", Paths: []string{data.Path}}}
	reconcile := func(r Record, c Cluster) *State {
		text, err := r.Encode()
		if err == nil {
			r, err = Decode(text)
		}
		if err != nil {
			t.Fatal(err)
		}
		c.Disks = disks
		return Reconcile(r, c)
	}
	recorded := reconcile(Record{}, Cluster{Project: "my-app", Users: other}).Record
	for name, c := range map[string]struct {
		record   Record
		siblings map[string]User
	}{
		"deployed":      {recorded, other},
		"only recorded": {recorded, nil},
		"not recorded":  {Record{}, other},
	} {
		s := reconcile(c.record, Cluster{Project: "my_app", Siblings: c.siblings})
		if got := s.SelectForDeletion(Deletion{All: true}); len(got) > 0 {
			t.Errorf("%s: down selects %v", name, got)
		}
		if v := s.Create(Source{Named, "my_app_data"}, Shared, data); v.Location == data {
			t.Errorf("%s: the new volume has the other project's directory", name)
		}
		s = reconcile(s.Record, Cluster{Project: "my-app", Users: other})
		if len(s.Volumes) != 2 || s.Volumes[0].adopted != c.record.Empty() {
			t.Errorf("%s: the other project now has the volumes %v", name, s.Volumes)
		}
	}

	s := reconcile(recorded, Cluster{Project: "my_app", Siblings: other, Users: map[string]User{
		"/my-app/web": {Mounts: map[string]Location{"/v": data}, Scopes: map[string]Scope{"data": Shared}},
	}})
	if v, _ := s.VolumeMountedAt("/my-app/web", "/v"); v == nil || s.SelectForDeletion(Deletion{All: true})[v] == "" {
		t.Errorf("a directory that both projects mount must stay mounted and be kept, got %v", v)
	}
}
