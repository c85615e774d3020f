package image

import (
	"slices"

	"muster/isolate"
)

// addStepImages requests the images of the init steps, after all others. They use the root image's credentials and pull
// policy.
func (w *imageNeeds) addStepImages(spec *isolate.Spec, progress func(string)) {
	r := Request{Progress: progress}
	if w.root {
		r = w.requests[0]
	}
	for _, r.Name = range spec.StepImages {
		w.requests = append(w.requests, r)
	}
}

// chooseRoot returns the image that is the root of this run of the container, or nil for the host's root. It drops the
// Docker parameters that do not apply to an init step.
func (w *imageNeeds) chooseRoot(spec *isolate.Spec, images []*Image) *Image {
	at := -1
	if spec.Step != nil {
		at = slices.Index(spec.StepImages, spec.Step.Image)
	}
	if o := w.docker; o != nil && spec.Step != nil {
		if at >= 0 { // these parameters refer to the content of the container's own image
			o.entrypoint, o.first, o.dir, o.user, o.groups = nil, nil, "", "", nil
		}
		if spec.Step.OverridesUser {
			o.user = ""
		}
	}
	switch {
	case at >= 0:
		return images[len(images)-len(spec.StepImages)+at]
	case w.root:
		return images[0]
	}
	return nil
}
