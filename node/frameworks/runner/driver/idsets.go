package driver

// idSets holds sets of IDs by key, none of which is empty.
type idSets map[string]map[string]bool

func (s idSets) add(key, id string) {
	if s[key] == nil {
		s[key] = map[string]bool{}
	}
	s[key][id] = true
}

func (s idSets) remove(key, id string) {
	delete(s[key], id)
	if len(s[key]) == 0 {
		delete(s, key)
	}
}
