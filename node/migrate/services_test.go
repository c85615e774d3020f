package migrate

import (
	"maps"
	"testing"

	"muster/offers/registry"
)

// migrateServices returns the converted state of some entries of the services.
func migrateServices(t *testing.T, values map[string]string) *registry.State {
	t.Helper()
	s := stateWith(t, entriesOf(servicesStore, values)...)
	migrateState(t, s)
	return s
}

func TestPodsKeepSharingTheirLimits(t *testing.T) {
	const (
		old     = `{"pod":{"containers":[{"name":"a"}],"unknown":1}}`
		shared  = `{"pod":{"containers":[{"name":"a"}],"unknown":1,"legacySharedCgroups":true}}`
		limited = `{"pod":{"containers":[{},{"resourceLimits":{"mem":64}}]`
		current = `{"app":{"pod":{"containers":[{}],"legacySharedCgroups":false}}}`
	)
	s := migrateServices(t, map[string]string{
		"service/a": `{"app":` + old + `,"active":` + old + `}`, "service/b": `{"app":` + limited + `}}}`,
		"service/c": current, "service/d": `{"app":{"cmd":"x","pod":null}}`,
		"past/1": `{"previous":{"/a":` + old + `,"/b":null}}`, "deployment/1": `{"previous":{"/a":` + old + `}}`,
		"version/1/a": old[:len(old)-1] + `,"versionNumber":1}`,
	})
	expectEntries(t, s, servicesStore, map[string]string{
		"service/a": `{"app":` + shared + `,"active":` + shared + `}`,
		"service/b": `{"app":` + limited + `,"legacySharedCgroups":false}}}`,
		"service/c": current, "service/d": `{"app":{"cmd":"x","pod":null}}`,
		"past/1": `{"previous":{"/a":` + shared + `,"/b":null}}`, "deployment/1": `{"previous":{"/a":` + shared + `}}`,
		"version/1/a": shared[:len(shared)-1] + `,"versionNumber":1}`,
	})
}

func TestServiceVersionsAreNumberedInOrder(t *testing.T) {
	s := migrateServices(t, map[string]string{
		"version/1/a": `{"id":"/a"}`, "version/3/a": `{"id":"/a"}`,
		"version/2/b": `{"id":"/b","versionNumber":7}`, "version/4/b": `{"id":"/b","cmd":"x"}`,
		"version/5/b": `{"id":"/b","versionNumber":8}`,
	})
	expectEntries(t, s, servicesStore, map[string]string{
		"version/1/a": `{"id":"/a","versionNumber":1}`, "version/3/a": `{"id":"/a","versionNumber":2}`,
		"version/2/b": `{"id":"/b","versionNumber":7}`, "version/4/b": `{"id":"/b","cmd":"x","versionNumber":8}`,
		"version/5/b": `{"id":"/b","versionNumber":9}`,
	})
}

func TestBackupResultsGetTheirOwnEntries(t *testing.T) {
	s := migrateServices(t, map[string]string{
		"service/shop/db": `{}`, "volume/shop/@files": `{}`,
		"backup/shop/db":     `{"schedule":"@daily ","instances":{"0":{"location":"a"},"2":{"due":true}}}`,
		"backup/shop/@files": `{"instances":null}`,
	})
	expectEntries(t, s, servicesStore, map[string]string{
		"backup/shop/db":   `{"schedule":"@daily ","instances":null,"split":true}`,
		"result/0/shop/db": `{"location":"a"}`, "result/2/shop/db": `{"due":true}`,
		"backup/shop/@files": `{"instances":null,"split":true}`,
	})
}

func TestLeftoversOfDeletedServicesAreDeleted(t *testing.T) {
	const uuid = ".instance-00000000-0000-4000-8000-000000000001"
	recordsOf := func(name string) map[string]string {
		service, task := `{"service":"/`+name+`",`, name+uuid+"._app.1"
		return map[string]string{
			"instance/" + task: service + `"index":0,"task":"` + task + `"}`, "vacant/" + task: service + `"dormant":true}`,
			"layer/" + name: service + `"id":"a"}`, "move/" + name: service + `"id":"a"}`,
			"empty/" + name + uuid: `{"instance":"` + name + uuid + `"}`,
			"backup/" + name:       `{"split":true}`, "result/0/" + name: `{"due":true}`,
			"deployment/" + name: `{"previous":{"/kept":null,"/` + name + `":null}}`, "progress/" + name: `1`,
		}
	}
	kept, deleted := recordsOf("kept"), recordsOf("deleted")
	kept["service/kept"] = `{}`
	kept["backup/wiped"] = `{"wiped":true,"split":true}`
	kept["instance/wiped"] = `{"service":"/wiped","index":0,"dormant":true,"wipe":true}`
	kept["move/retains"] = `{"service":"/kept","standby":{"task":"kept.instance-other._app.1"}}`
	deleted["move/attached"] = `{"service":"/kept","standby":{"task":"kept` + uuid + `._app.7"}}`

	all := maps.Clone(kept)
	maps.Copy(all, deleted)
	s := migrateServices(t, all)
	expectEntries(t, s, servicesStore, kept)
	if got := s.Entries(servicesStore); len(got) != len(kept) {
		t.Errorf("got %d entries, want %d: %q", len(got), len(kept), got)
	}
}

func TestRecordsOfAnUnreadableServiceAreKept(t *testing.T) {
	const move = `{"service":"/db"}`
	s := migrateServices(t, map[string]string{"service/db": `[`, "move/a": move, "move/b": `[`})
	got := s.Entries(servicesStore)
	if string(got["service/db"]) != `[` || string(got["move/a"]) != move || got["move/b"] == nil {
		t.Errorf("got %q", got)
	}
}

func TestLastFailureNamesItsUnavailableVolume(t *testing.T) {
	const (
		failure = `{"lastFailure":{"message":"group volume /shop/files is unavailable: it is missing"`
		other   = `{"lastFailure":{"message":"exited with status 1"}}`
	)
	s := migrateServices(t, map[string]string{"service/a": failure + `}}`, "service/b": other, "service/c": `{}`})
	expectEntries(t, s, servicesStore, map[string]string{
		"service/a": failure + `,"groupVolume":"/shop/files"}}`, "service/b": other, "service/c": `{}`,
	})
}
