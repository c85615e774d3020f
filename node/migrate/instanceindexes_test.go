package migrate

import (
	"fmt"
	"maps"
	"strings"
	"testing"

	"muster/offers/registry"
)

const (
	withVolume = `"volumes":[{"path":"data"}],`
	dormant    = `"dormant":true,`
	outdated   = `"config":"old",`
)

func instanceID(n int) string { return fmt.Sprintf("a.instance-00000000-0000-4000-8000-%012d", n) }

// serviceWithInstances returns the entries of a service. Its instances have the given fields, and were staged in order.
func serviceWithInstances(count int, fields ...string) map[string]string {
	volumes := ""
	if strings.Contains(fields[0], withVolume) {
		volumes = `{"persistent":{"size":1}}`
	}
	values := map[string]string{"service/a": fmt.Sprintf(`{"same":true,"app":{"id":"/a","instances":%d,
		"container":{"volumes":[%s]},"versionInfo":{"lastConfigChangeAt":"new"}}}`, count, volumes)}
	for n, more := range fields {
		task := instanceID(n) + "._app.1"
		values["instance/"+task] = fmt.Sprintf(
			`{"service":"/a","config":"new",%s"task":%q,"version":"v","staged":"2026-01-01T00:00:%02dZ"}`, more, task, n)
	}
	return values
}

// describeIndexes returns the index of each instance in the order of serviceWithInstances.
func describeIndexes(s *registry.State) string {
	all := decodeEntries[storedInstance](s.Entries(servicesStore), "instance/")
	var words []string
	for n := range len(all) {
		switch i := all[instanceID(n)+"._app.1"]; {
		case i.Index == nil:
			words = append(words, "none")
		case i.Spare:
			words = append(words, fmt.Sprint(*i.Index, "=spare"))
		default:
			words = append(words, fmt.Sprint(*i.Index))
		}
	}
	return strings.Join(words, " ")
}

func TestStoredInstancesGetIndexes(t *testing.T) {
	const killed = `"killed":"2026-01-01T00:01:00Z",`
	for name, c := range map[string]struct {
		count  int
		fields []string
		want   string
	}{
		"the oldest comes first":         {3, []string{"", "", ""}, "0 1 2"},
		"stored indexes stay":            {3, []string{"", `"index":0,`, `"index":2,`}, "1 0 2"},
		"volumes in use come first":      {1, []string{withVolume + dormant, withVolume + killed, withVolume}, "2 1 0"},
		"the last used volume is next":   {1, []string{withVolume + dormant, withVolume + dormant}, "1 0"},
		"a replacement shares the index": {2, []string{outdated, outdated, "", ""}, "0 1 0 1"},
		"a free index is not shared":     {2, []string{outdated, outdated, ""}, "1 0 0"},
		"a volume's index is not shared": {1, []string{withVolume, outdated}, "0 1"},
		"a surplus is beyond the count":  {1, []string{"", killed, killed, `"failing":true,`}, "0 1 2 0"},
		"wiped volumes have no index":    {1, []string{withVolume + dormant + `"wipe":true,`, withVolume}, "-1 0"},
	} {
		if got := describeIndexes(migrateServices(t, serviceWithInstances(c.count, c.fields...))); got != c.want {
			t.Errorf("%s: got the indexes %q, want %q", name, got, c.want)
		}
	}
}

func TestDroppedIndexesAreRestoredFromTheirCopies(t *testing.T) {
	values := serviceWithInstances(2, withVolume+dormant, withVolume, withVolume,
		withVolume+dormant+`"index":3,"spare":true,`, withVolume+dormant)
	maps.Copy(values, map[string]string{
		"index/" + instanceID(0): "0", "index/" + instanceID(1): "2", "index/" + instanceID(2): "1",
		"index/" + instanceID(3): "9", "index/" + instanceID(4): "3", "index/deleted": "4",
	})
	s := migrateServices(t, values)
	if got, want := describeIndexes(s), "0=spare 2 1 3=spare 4"; got != want {
		t.Errorf("got the indexes %q, want %q", got, want)
	}
	for key := range s.EntriesWithPrefix(servicesStore, "index/") {
		t.Errorf("%s remains", key)
	}
}

func TestInstanceWithoutIndexIsReadyUnlessItsVersionHasAReadinessCheck(t *testing.T) {
	for version, want := range map[string]bool{`{"id":"/a"}`: true, `{"id":"/a","readinessChecks":[{}]}`: false} {
		values := serviceWithInstances(1, "")
		values["version/v/a"] = version
		stored := migrateServices(t, values).Entry(servicesStore, "instance/"+instanceID(0)+"._app.1")
		if got := strings.Contains(string(stored), `"ready":true`); got != want {
			t.Errorf("with the version %s, got %s", version, stored)
		}
	}
}
