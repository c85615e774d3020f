package estimate

import (
	"math"
	"slices"
)

// window holds the latest values of a series, both in time order and sorted by value.
type window struct {
	size   int
	ring   []float32 // ring buffer of up to size values; next is the write position
	next   int
	sorted []float32
}

func (w *window) len() int { return len(w.ring) }

func (w *window) push(v float64) {
	x := float32(v)
	if len(w.ring) < w.size {
		w.ring = append(w.ring, x)
	} else {
		old, _ := slices.BinarySearch(w.sorted, w.ring[w.next])
		w.sorted = slices.Delete(w.sorted, old, old+1)
		w.ring[w.next] = x
	}
	w.next = (w.next + 1) % w.size
	at, _ := slices.BinarySearch(w.sorted, x)
	w.sorted = slices.Insert(w.sorted, at, x)
}

// at returns a past value. An argument of 0 selects the latest value, 1 the value before it, and so on.
func (w *window) at(lag int) float64 {
	i := w.next - 1 - lag
	if i < 0 {
		i += w.size
	}
	return float64(w.ring[i])
}

func (w *window) last() float64 { return w.at(0) }

// quantile returns the smallest stored value v such that at least the fraction q of the values are at most v.
func (w *window) quantile(q float64) float64 {
	i := int(math.Ceil(q*float64(len(w.sorted)))) - 1
	return float64(w.sorted[min(max(i, 0), len(w.sorted)-1)])
}

func (w *window) mean() float64 {
	sum := 0.0
	for _, v := range w.ring {
		sum += float64(v)
	}
	return sum / float64(len(w.ring))
}

// stepsPerPeak is the number of steps that one entry of peaks covers.
const stepsPerPeak = 3

// peaks holds the maximum of each group of stepsPerPeak steps in a series. The latest group may be incomplete.
type peaks struct {
	size  int
	ring  []float32 // ring buffer of up to size values; next is the write position
	next  int
	steps int // number of steps in the latest group
}

func (p *peaks) push(v float64) {
	if p.steps == 0 || p.steps == stepsPerPeak {
		p.append(0)
		p.steps = 0
	}
	p.steps++
	i := (p.next - 1 + p.size) % p.size
	p.ring[i] = max(p.ring[i], float32(v))
}

func (p *peaks) append(v float32) {
	if len(p.ring) < p.size {
		p.ring = append(p.ring, v)
	} else {
		p.ring[p.next] = v
	}
	p.next = (p.next + 1) % p.size
}

func (p *peaks) at(lag int) float64 {
	i := p.next - 1 - lag
	if i < 0 {
		i += p.size
	}
	return float64(p.ring[i])
}

// highest returns the largest stored value, or 0 if there is none.
func (p *peaks) highest() float64 {
	highest := float32(0)
	for _, v := range p.ring {
		highest = max(highest, v)
	}
	return float64(highest)
}
