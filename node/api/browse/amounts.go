package browse

import (
	"math"
	"strings"

	"muster/offers/mesos"
)

// amounts holds sums of scalar resources. Memory and disk are in MB. All values are rounded before they are sent.
type amounts struct {
	CPUs float64 `json:"cpus"`
	Mem  float64 `json:"mem"`
	Disk float64 `json:"disk,omitempty"`
	GPUs float64 `json:"gpus,omitempty"`
	// Revocable is the revocable part of the CPUs field. For nodes, it is in addition to that field.
	Revocable float64 `json:"revocable_cpus,omitempty"`
}

func amountsOf(list []*mesos.Resource) (a amounts) {
	for _, r := range list {
		v := r.GetScalar().GetValue()
		switch r.GetName() {
		case "cpus":
			a.CPUs += v
			if r.Revocable != nil {
				a.Revocable += v
			}
		case "mem":
			a.Mem += v
		case "disk":
			a.Disk += v
		case "gpus":
			a.GPUs += v
		}
	}
	return a
}

// machineAmountsOf counts revocable resources only in the field Revocable, because they are a second use of the others.
func machineAmountsOf(list []*mesos.Resource) (a amounts) {
	for i, r := range list {
		if part := amountsOf(list[i : i+1]); r.Revocable == nil {
			a = a.plus(&part)
		} else {
			a.Revocable += part.Revocable
		}
	}
	return a
}

func (a amounts) plus(b *amounts) amounts {
	return amounts{a.CPUs + b.CPUs, a.Mem + b.Mem, a.Disk + b.Disk, a.GPUs + b.GPUs, a.Revocable + b.Revocable}
}

// rounded rounds every amount to three decimal places, as Mesos does, to hide floating-point errors.
func (a amounts) rounded() amounts {
	round := func(v float64) float64 { return math.Round(v*1000) / 1000 }
	return amounts{round(a.CPUs), round(a.Mem), round(a.Disk), round(a.GPUs), round(a.Revocable)}
}

func roleOf(list []*mesos.Resource) string {
	for _, r := range list {
		if role := r.GetAllocationInfo().GetRole(); role != "" {
			return role
		}
	}
	return ""
}

func seconds(t *mesos.TimeInfo) float64 { return math.Round(float64(t.GetNanoseconds())/1e6) / 1e3 }

// stateName returns the display name of a task state, such as "running".
func stateName(state mesos.TaskState) string { return states[state] }

var states = func() map[mesos.TaskState]string {
	all := map[mesos.TaskState]string{}
	for state, name := range mesos.TaskState_name {
		all[mesos.TaskState(state)] = strings.ReplaceAll(strings.ToLower(strings.TrimPrefix(name, "TASK_")), "_", " ")
	}
	return all
}()
