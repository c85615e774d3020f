package tasklabel

import "muster/offers/mesos"

// CPUClass is the label that selects the CPU class of a command task or of an executor, including all of its tasks.
const CPUClass = "muster.cpu_class"

// These are the values of CPUClass.
const (
	ServiceClass = "service" // the default
	BatchClass   = "batch"   // yields the CPU to the service class, but still gets the CPUs that it has requested
)

// IsBatch reports whether the labels of a command task or of an executor select the batch class.
func IsBatch(labels *mesos.Labels) bool { return Value(labels, CPUClass) == BatchClass }
