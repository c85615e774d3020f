package simulation

import (
	"encoding/json"
	"maps"

	"muster/offers/registry"
)

// Earlier releases validated less, so the registry may hold definitions that are rejected today. The steps in this
// file write such definitions directly, in the stored format of those releases.

const (
	storedAppDefaults = `{"instances":1,"cpus":0.1,"mem":32,"disk":0,"gpus":0,"executor":"","role":"*",
		"networks":[{"mode":"host"}],"requirePorts":false,"labels":{},"backoffSeconds":1,"backoffFactor":1.15,
		"maxLaunchDelaySeconds":300,"killSelection":"YOUNGEST_FIRST",
		"upgradeStrategy":{"minimumHealthCapacity":1,"maximumOverCapacity":1},
		"unreachableStrategy":{"inactiveAfterSeconds":0,"expungeAfterSeconds":0},"version":"2026-01-01T00:00:00.000Z",
		"versionInfo":{"lastScalingAt":"2026-01-01T00:00:00.000Z","lastConfigChangeAt":"2026-01-01T00:00:00.000Z"}}`
	storedRunDefaults = `{"cpus":0.1,"mem":32,"disk":0,"gpus":0,"cmd":"work","env":{"DOES":"succeed:1s"},
		"maxLaunchDelay":3600,"restart":{"policy":"NEVER"}}`
)

func withDefaults(defaults string, fields object) (out object) {
	mustDecode(defaults, &out)
	maps.Copy(out, fields)
	return out
}

func (w *world) injectService(st step) {
	var fields object
	mustDecode(st.body, &fields)
	id, _ := fields["id"].(string)
	if id == "" || w.serviceModels[id] != nil {
		return
	}
	w.serviceModel(id).injected = true
	record := object{"app": withDefaults(storedAppDefaults, fields), "same": true}
	w.services.write(w.services.entry("service"+id, must(json.Marshal(record))))
	w.migrateAndElect()
}

// injectJob stores a job, which the body describes as {"id": ID, "run": FIELDS, "schedules": [...]}.
func (w *world) injectJob(st step) {
	var body struct {
		ID        string
		Run       object
		Schedules []object
	}
	mustDecode(st.body, &body)
	if body.ID == "" || w.jobModels[body.ID] != nil {
		return
	}
	w.jobModel(body.ID).injected = true
	job := object{"id": body.ID, "labels": object{}, "run": withDefaults(storedRunDefaults, body.Run)}
	w.jobs.write(
		w.jobs.entry("job/"+body.ID, must(json.Marshal(object{"job": job, "schedules": body.Schedules}))),
		w.jobs.entry("clock/"+body.ID, must(json.Marshal(object{"due": w.wallClock()}))),
	)
	w.migrateAndElect()
}

func (w *world) migrateAndElect() {
	for _, e := range w.pendingMigration() {
		must(w, w.registry.Apply(registry.UpdateEntriesOp(e)))
	}
	w.elect()
}
