package desired

import (
	"maps"
	"net/http"
	"path"
	"reflect"
	"slices"

	"muster/cmd/muster/deffile"
)

// recordStore is a store whose API lists complete definitions at a path, and has PUT and DELETE below it.
type recordStore[T any] struct {
	*session
	path    string
	schema  deffile.Schema
	idOf    func(T) string
	check   func(T) (T, error) // validates a definition, and returns it as the API would list it
	current map[string]*T
}

func (s *recordStore[T]) list() ([]object, error) {
	var list []T
	err := s.get(s.path, &list)
	return s.setCurrent(list), err
}

func (s *recordStore[T]) setCurrent(list []T) (all []object) {
	s.current = map[string]*T{}
	for _, record := range list {
		s.current[s.idOf(record)] = &record
	}
	for _, id := range slices.Sorted(maps.Keys(s.current)) {
		all = append(all, object{id: id})
	}
	return all
}

func (s *recordStore[T]) export(id string) (string, error) { return formatYAML(s.current[id]) }

func (s *recordStore[T]) matches(def declaration, _ object) (bool, error) {
	text, err := s.export(def.id)
	if err != nil {
		return false, err
	}
	fields, err := parseYAML(s.schema, text)
	return reflect.DeepEqual(fields, def.Fields), err
}

func (s *recordStore[T]) plan(defs []declaration) ([]change, error) {
	return planEach(defs, sequential, func(def declaration) (change, error) {
		var record T
		if err := def.decode(&record); err != nil {
			return change{}, err
		}
		after, err := s.check(record)
		return change{Before: s.current[def.id], After: after, request: record}, err
	})
}

func (s *recordStore[T]) apply(changes []change) error {
	return inDependencyOrder(changes, sequential, func(c change) error {
		return s.send(http.MethodPut, path.Join(s.path, c.ID), nil, c.request, nil)
	})
}

func (s *recordStore[T]) remove(o object) error {
	return s.send(http.MethodDelete, path.Join(s.path, o.id), nil, nil, nil)
}
