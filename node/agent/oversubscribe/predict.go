package oversubscribe

import (
	"math"
	"time"

	"google.golang.org/protobuf/proto"

	"muster/offers/protocol"
	"muster/telemetry"
	"muster/telemetry/estimate"
)

// observe records usage samples. At the end of each history interval, it makes a new prediction from the average usage
// in that interval.
func (o *Oversubscriber) observe(at time.Time, samples []estimate.Sample) {
	if o.memory.Close(at) {
		short := o.score.Underestimates
		o.peak = o.predict()
		o.score.Record(o.memory, o.peak)
		o.missed = o.score.Underestimates > short
	}
	o.memory.Observe(at, samples)
}

// inheritHistories lets new tasks skip their warm-up, as far as earlier instances have been measured.
func (o *Oversubscriber) inheritHistories(tasks []estimate.Sample) {
	inherited := false
	for _, t := range tasks {
		inherited = o.memory.Inherit(t.Task, o.cfg.Workloads.Prior(t.Task)) || inherited
	}
	if inherited {
		o.peak = o.predict()
	}
}

// predict returns the predicted peak usage. If the estimator learns its safety margins, predict also exchanges the
// learned margins with other nodes.
func (o *Oversubscriber) predict() estimate.Amounts {
	learned, ok := o.estimator.(*estimate.Learned)
	if !ok {
		return o.estimator.Predict(o.memory)
	}
	if all := o.agent.PeerMarginOffsets(); all != nil {
		learned.SetPeerOffsets(estimate.MarginOffsets{Nodes: int(all.GetNodes()),
			Sum: estimate.Amounts{all.GetCpus(), all.GetMem()}})
	}
	peak, own := learned.Predict(o.memory), learned.Offset()
	o.agent.SetMarginOffsets(&protocol.Lessons{Nodes: proto.Uint32(1), Cpus: &own[estimate.CPU], Mem: &own[estimate.Mem]})
	return peak
}

// predicted returns the current estimate of the peak usage of one resource. Tasks that started after the last
// prediction count with their full allocation. The result is at least the current usage, and at most limit.
func (o *Oversubscriber) predicted(k estimate.Kind, limit, used float64) float64 {
	return max(min(o.peak[k]+o.memory.New(k), limit), min(used, limit))
}

// sampleOf returns the estimator's input for a task: its non-revocable allocation and how much of it the task uses. The
// boolean result is false if the task has no non-revocable allocation.
func sampleOf(id string, use telemetry.Reading, measured bool, nonRevocable, revocable Amounts) (s estimate.Sample, some bool) {
	s = estimate.Sample{Task: id, Used: estimate.Amounts{use.CPUs, use.Mem}, Limit: estimate.Amounts{nonRevocable.CPUs, nonRevocable.Mem}}
	for k, lent := range [estimate.NumKinds]float64{revocable.CPUs, revocable.Mem} {
		switch {
		case lent > 0:
			s.Used[k], s.Limit[k] = 0, 0
		case !measured:
			s.Used[k] = math.NaN()
		}
	}
	return s, s.Limit != estimate.Amounts{}
}
