package cluster

// Index maps each key to a set of values. It lets an event find the agents or frameworks that it affects without
// scanning all of them.
type Index[K, V comparable] map[K]map[V]bool

func (x Index[K, V]) Add(key K, v V) {
	if x[key] == nil {
		x[key] = map[V]bool{}
	}
	x[key][v] = true
}

func (x Index[K, V]) Remove(key K, v V) {
	if delete(x[key], v); len(x[key]) == 0 {
		delete(x, key)
	}
}
