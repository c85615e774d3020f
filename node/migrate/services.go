package migrate

import (
	"encoding/json"
	"maps"
	"slices"
	"strconv"
	"strings"

	"muster/offers/registry"
)

const servicesStore = "services"

// editServiceDefinitions applies an edit to every stored definition, including those that a rollback can restore.
func editServiceDefinitions(s *registry.State, edit jsonEdit) []*registry.Entry {
	e := newEntryEdits(s, servicesStore)
	for prefix, convert := range definitionEdits(edit) {
		for key := range s.EntriesWithPrefix(servicesStore, prefix) {
			e.edit(key, convert)
		}
	}
	return e.entries()
}

// definitionEdits returns the edits that apply edit to the definitions in an entry, by the prefix of the entry's key.
func definitionEdits(edit jsonEdit) map[string]jsonEdit {
	previous := editFields(editFields(edit), "previous")
	return map[string]jsonEdit{
		"service/": editFields(edit, "app", "active"), "version/": edit, "deployment/": previous, "past/": previous,
	}
}

// pinSharedPodLimits gives the field legacySharedCgroups to the pods from before 0.3.0. Their containers share one
// memory and CPU limit, unless one has resourceLimits. Separate limits would restart them, and could cause OOM kills.
func pinSharedPodLimits(s *registry.State) []*registry.Entry {
	return editServiceDefinitions(s, editFields(func(value []byte) []byte {
		type container struct{ ResourceLimits *struct{} }
		var pod struct {
			Containers          []container
			LegacySharedCgroups *bool
		}
		var fields map[string]json.RawMessage
		if json.Unmarshal(value, &pod) != nil || pod.LegacySharedCgroups != nil ||
			json.Unmarshal(value, &fields) != nil || fields == nil {
			return nil
		}
		hasLimits := slices.ContainsFunc(pod.Containers, func(c container) bool { return c.ResourceLimits != nil })
		fields["legacySharedCgroups"] = encodeDecoded(!hasLimits)
		return encodeDecoded(fields)
	}, "pod"))
}

// numberServiceVersions numbers the versions that were stored without a number, in the order of their timestamps.
func numberServiceVersions(s *registry.State) []*registry.Entry {
	e := newEntryEdits(s, servicesStore)
	versions := decodeEntries[struct {
		ID            string
		VersionNumber int
	}](e.stored, "version/")

	last := map[string]int{}                                 // by service ID
	for _, key := range slices.Sorted(maps.Keys(versions)) { // a key begins with the timestamp
		v := versions[key]
		last[v.ID] = max(last[v.ID]+1, v.VersionNumber)
		if v.VersionNumber != last[v.ID] {
			e.set("version/"+key, "versionNumber", last[v.ID])
		}
	}
	return e.entries()
}

// splitBackupResults gives the result of each instance's scheduled backups its own entry. Releases up to 0.7.0 keep
// those of a small service in one entry, unless that has the field split.
func splitBackupResults(s *registry.State) []*registry.Entry {
	e := newEntryEdits(s, servicesStore)
	for path, r := range decodeEntries[struct {
		Split     bool
		Instances map[int]json.RawMessage
	}](e.stored, "backup/") {
		if r.Split {
			continue
		}
		for index, result := range r.Instances {
			// 0.7.0 prefers an entry that exists, even if the field split was lost.
			if key := "result/" + strconv.Itoa(index) + "/" + path; e.stored[key] == nil {
				e.changed[key] = result
			}
		}
		e.set("backup/"+path, "instances", nil)
		e.set("backup/"+path, "split", true)
	}
	return e.entries()
}

// nameUnavailableVolumes gives the field groupVolume to a service's last failure. Agents up to 0.5.0 named the group
// volume that they lacked only in the message.
func nameUnavailableVolumes(s *registry.State) []*registry.Entry {
	e := newEntryEdits(s, servicesStore)
	for id, r := range decodeEntries[struct{ LastFailure map[string]any }](e.stored, "service/") {
		message, _ := r.LastFailure["message"].(string)
		_, rest, _ := strings.Cut(message, "group volume ")
		if name, _, found := strings.Cut(rest, " is unavailable: "); found && r.LastFailure["groupVolume"] == nil {
			r.LastFailure["groupVolume"] = name
			e.set("service/"+id, "lastFailure", r.LastFailure)
		}
	}
	return e.entries()
}
