package simulation

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
)

type object = map[string]any

// A body is a JSON object under construction.
type body map[string]json.RawMessage

func raw(format string, args ...any) json.RawMessage { return fmt.Appendf(nil, format, args...) }

// merge adds the fields of a fragment, which is a JSON object without its braces. Nested objects are merged, and lists
// are concatenated.
func (b body) merge(fragment string) {
	var fields body
	mustDecode("{"+fragment+"}", &fields)
	for key, value := range fields {
		switch old := b[key]; {
		case len(old) > 2 && len(value) > 2 && old[0] == '{' && value[0] == '{':
			var inner body
			mustDecode(string(old), &inner)
			inner.merge(string(value[1 : len(value)-1]))
			b[key] = must(json.Marshal(inner))
		case len(old) > 2 && len(value) > 2 && old[0] == '[' && value[0] == '[' && key == "volumes":
			b[key] = slices.Concat(bytes.TrimSuffix(old, []byte("]")), []byte(","), value[1:])
		default:
			b[key] = value
		}
	}
}

// An option lists alternative JSON fragments. A generated definition uses at most one of them.
type option []string

// addOptions adds each option to a definition with a probability of 1/g.rarely. It sometimes also adds an invalid
// field.
func (g *generator) addOptions(b body, options []option, mistakes option) {
	for _, o := range options {
		if g.oneIn(g.rarely) {
			b.merge(pick(g, o...))
		}
	}
	if g.oneIn(2 * g.rarely) {
		b.merge(pick(g, mistakes...))
	}
}

// service generates the definition of an app or a pod. If the service already exists, the new definition usually has
// the same kind and the same volumes.
func (g *generator) service(id string) body {
	if !slices.Contains(g.services, id) {
		g.services = append(g.services, id)
	}
	if g.base[id] == nil || g.oneIn(5) {
		if stateful := id == "/db" || g.oneIn(4); g.oneIn(5) {
			g.base[id] = g.pod(id, stateful)
		} else {
			g.base[id] = g.app(id, stateful)
		}
	}
	b, count := maps.Clone(g.base[id]), pick(g, 1, 1, 1, 2, 2, 3)
	if b["containers"] != nil {
		b.merge(fmt.Sprintf(`"scaling":{"kind":"fixed","instances":%d},"environment":{"V":"%d"}`, count, g.IntN(3)))
	} else {
		b.merge(fmt.Sprintf(`"instances":%d,"env":{"V":"%d"}`, count, g.IntN(3)))
	}
	if b["mode"] != nil {
		delete(b, "instances")
	}
	if b["containers"] == nil && g.oneIn(4*g.rarely) {
		b["id"] = raw(`"/%s"`, strings.Repeat("x", pick(g, 190, 203, 204, 300)))
	}
	return b
}

func (g *generator) app(id string, stateful bool) body {
	b := body{"id": raw("%q", id), "cmd": raw(`"serve"`), "cpus": raw("0.1"), "mem": raw("32")}
	if stateful {
		b.merge(pick(g, appVolumes[0], appVolumes[0], pick(g, appVolumes...)))
	}
	if g.oneIn(3) {
		b.merge(pick(g, appHealthChecks...))
	}
	if g.modes && !g.oneIn(4) {
		b.merge(pick(g, appModes...))
	}
	g.addOptions(b, appOptions, appMistakes)
	return b
}

func (g *generator) pod(id string, stateful bool) body {
	b := body{"id": raw("%q", id)}
	var containers []body
	for i := range 1 + g.IntN(2) {
		c := body{"name": raw(`"c%d"`, i)}
		c.merge(`"resources":{"cpus":0.1,"mem":32},"exec":{"command":{"shell":"serve"}}`)
		if i == 0 && stateful {
			b.merge(`"volumes":[{"name":"data","persistent":{"size":16}}]`)
			c.merge(`"volumeMounts":[{"name":"data","mountPath":"data"}]`)
		} else if g.oneIn(g.rarely) {
			b.merge(fmt.Sprintf(`"secrets":{"s":{"source":"key"}},"volumes":[{"name":"v%d"%s}]`,
				i, pick(g, ``, `,"host":"/srv"`, `,"secret":"s"`)))
			c.merge(fmt.Sprintf(`"volumeMounts":[{"name":"v%d","mountPath":"/mnt","readOnly":true}]`, i))
		}
		g.addOptions(c, containerOptions, containerMistakes)
		if c["endpoints"] != nil { // endpoint names are unique in a pod
			for _, key := range []string{"endpoints", "healthCheck"} {
				if c[key] != nil {
					c[key] = bytes.ReplaceAll(c[key], []byte(`"ep"`), raw(`"ep%d"`, i))
				}
			}
		}
		containers = append(containers, c)
	}
	g.addOptions(b, podOptions, podMistakes)
	b["containers"] = must(json.Marshal(containers))
	return b
}

func (g *generator) job(id string) body {
	run := body{"cmd": raw(`"work"`), "cpus": raw("0.1"), "mem": raw("32")}
	run.merge(fmt.Sprintf(`"env":{"DOES":%q}`,
		pick(g, "succeed:1s", "succeed:1s", "succeed:5s", "succeed:15s", "succeed:15s", "fail:8s", "")))
	if g.oneIn(2) {
		run.merge(pick(g, `"restart":{"policy":"ON_FAILURE"}`,
			`"restart":{"policy":"ON_FAILURE","activeDeadlineSeconds":40}`))
	}
	g.addOptions(run, runOptions, runMistakes)
	b := body{"id": raw("%q", id), "run": must(json.Marshal(run))}
	parents := slices.DeleteFunc(slices.Clone(g.jobs), func(other string) bool { return other == id || g.oneIn(3) })
	if len(parents) > 0 && (id != "job1" || g.oneIn(2)) {
		results := pick(g, "", "", `,"results":"out"`)
		b["dependencies"] = raw(`[{"id":"%s"%s}]`, strings.Join(parents, `"},{"id":"`), results)
	} else if g.oneIn(3) {
		schedule := body{"id": raw(`"s"`), "cron": raw(`"* * * * *"`)}
		g.addOptions(schedule, scheduleOptions, scheduleMistakes)
		b["schedules"] = must(json.Marshal([]body{schedule}))
	}
	g.addOptions(b, jobOptions, jobMistakes)
	return b
}
