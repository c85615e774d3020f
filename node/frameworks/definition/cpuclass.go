package definition

import "muster/offers/extension/tasklabel"

func (a *App) validateCPUClass(v *violations) {
	rejectCPUClassLabel("/labels", a.Labels, v)
	if a.Pod != nil {
		for n, c := range a.Pod.Containers {
			rejectCPUClassLabel(item("/containers", n)+"/labels", c.Labels, v)
		}
	}

	if a.CPUClass == "" {
		return
	}
	if a.CPUClass != tasklabel.ServiceClass && a.CPUClass != tasklabel.BatchClass {
		v.add("/cpuClass", "got %s, expected service or batch", quote(a.CPUClass))
	} else if a.Revocable {
		v.add("/cpuClass", "%s cannot be used together with revocable, whose tasks yield to both classes: "+
			"remove one of the two fields", quote(a.CPUClass))
	}
}

// rejectCPUClassLabel rejects the label that the scheduler derives from CPUClass.
func rejectCPUClassLabel(path string, labels map[string]string, v *violations) {
	if value, ok := labels[tasklabel.CPUClass]; ok {
		v.add(path+"/"+tasklabel.CPUClass, "got %s, but this label is reserved: set the field cpuClass instead", quote(value))
	}
}
