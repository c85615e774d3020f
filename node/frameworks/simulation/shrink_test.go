package simulation

import (
	"encoding/json"
	"maps"
	"slices"
	"strings"
)

// shrink minimizes a failing scenario. It removes steps, cluster settings and parts of definitions, and keeps each
// removal for which the function fails still returns true.
func shrink(sc scenario, fails func(scenario) bool) scenario {
	for progress := true; progress; {
		progress = false
		try := func(next scenario) bool {
			if !fails(next) {
				return false
			}
			sc, progress = next, true
			return true
		}
		for size := max(len(sc.steps)/2, 1); size > 0; size /= 2 {
			for i := len(sc.steps) - size; i >= 0; i = min(i-1, len(sc.steps)-size) {
				try(scenario{sc.seed, sc.settings, slices.Delete(slices.Clone(sc.steps), i, i+size)})
			}
		}
		for i := len(sc.settings) - 1; i >= 0 && sc.settings[i] != "data" && sc.settings[i] != "project"; i-- {
			try(scenario{sc.seed, slices.Delete(slices.Clone(sc.settings), i, i+1), sc.steps})
		}
		for i := range sc.steps {
			for slices.ContainsFunc(simplerSteps(sc.steps[i]), func(s step) bool {
				return try(scenario{sc.seed, sc.settings, slices.Replace(slices.Clone(sc.steps), i, i+1, s)})
			}) {
			}
		}
	}
	return sc
}

func simplerSteps(s step) (out []step) {
	if s.op == "try" || s.op == "run-undo" {
		out = append(out, step{op: "run", body: s.body})
	}
	if s.body == "" || strings.HasPrefix(s.op, "stored-") { // a partial stored definition may never have been valid
		return out
	}
	var value any
	mustDecode(s.body, &value)
	for _, v := range simplerValues(value) {
		out = append(out, step{s.op, s.args, string(must(json.Marshal(v)))})
	}
	return out
}

// simplerValues returns simplified copies of a JSON value. Each copy lacks one field or element, or has its instance
// count reduced by one.
func simplerValues(value any) (out []any) {
	switch value := value.(type) {
	case object:
		for _, key := range slices.Sorted(maps.Keys(value)) {
			without := maps.Clone(value)
			delete(without, key)
			out = append(out, without)
			inner := simplerValues(value[key])
			if n, ok := value[key].(float64); ok && key == "instances" && n > 1 {
				inner = []any{n - 1}
			}
			for _, v := range inner {
				changed := maps.Clone(value)
				changed[key] = v
				out = append(out, changed)
			}
		}
	case []any:
		for i := range value {
			out = append(out, slices.Delete(slices.Clone(value), i, i+1))
			for _, v := range simplerValues(value[i]) {
				out = append(out, slices.Replace(slices.Clone(value), i, i+1, v))
			}
		}
	}
	return out
}
