package storage

import "testing"

func TestImportIsPendingUntilItsNodeListsTheVolume(t *testing.T) {
	for node, pending := range map[string]bool{"n1": false, "worker": true} {
		v := &Volume{Path: "compose/db", Scope: Shared, Node: "n1", Import: &Import{Pending: true}}
		disk := Disk{Node: node, Paths: []string{v.Path}, Confined: true}
		if Reconcile(Record{Volumes: []*Volume{v}}, Cluster{Disks: []Disk{disk}}); v.AwaitsImport() != pending {
			t.Errorf("listed by %s: got pending %v", node, v.AwaitsImport())
		}
	}
}

func TestImportIsLostOnlyIfItsNodeConfirmsThat(t *testing.T) {
	for node, lost := range map[string]bool{"n1": true, "other": false} {
		v := &Volume{Path: "compose/db", Scope: Shared, Node: "n1", Import: &Import{}}
		s := Reconcile(Record{Volumes: []*Volume{v}}, Cluster{Disks: []Disk{{Node: node}}})
		if s.HasLostImport(v) != lost {
			t.Errorf("%s lists no volumes: got lost %v", node, !lost)
		}
	}
}
