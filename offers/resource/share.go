package resource

// Share returns q divided by n. It rounds cpus down to tenths and all other scalars down to whole units.
func (q Quantities) Share(n int) Quantities {
	out := Quantities{}
	for i, v := range q.base {
		unit := int64(Milli)
		if baseNames[i] == "cpus" {
			unit = Milli / 10
		}
		out.base[i] = v / int64(n) / unit * unit
	}
	for _, m := range q.more {
		if v := m.milli / int64(n) / Milli * Milli; v > 0 {
			out.more = append(out.more, quantity{m.name, v})
		}
	}
	return out
}

// Times returns q multiplied by n, which must be positive.
func (q Quantities) Times(n int) Quantities {
	out := Quantities{}
	for i, v := range q.base {
		out.base[i] = v * int64(n)
	}
	for _, m := range q.more {
		out.more = append(out.more, quantity{m.name, m.milli * int64(n)})
	}
	return out
}
