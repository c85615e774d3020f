package translate

import (
	"encoding/json"

	"muster/isolate/image/format"
	"muster/offers/extension/composelabel"
)

const imageLabel = composelabel.Image // an Image as JSON

// Image holds the properties of the image behind a unit's tag.
type Image struct {
	Digest   string           `json:"digest,omitempty"`
	Replaces string           `json:"replaces,omitempty"` // the previous digest, if the tag has changed
	Defaults *format.Defaults `json:"defaults,omitempty"` // nil if unknown
	Pulled   int64            `json:"pulled,omitempty"`   // Unix time of the last check for a periodic pull_policy
}

// DeployedImage returns the Image with which a unit was deployed. It is empty if the label is missing or invalid.
func DeployedImage(labels map[string]string) (image Image) {
	if json.Unmarshal([]byte(labels[imageLabel]), &image) != nil {
		return Image{}
	}
	return image
}

func (s *service) image() Image {
	if image, ok := s.Images[s.ID]; ok {
		return image
	}
	return DeployedImage(s.Deployed[s.ID].Labels)
}

// recordImage stores the inputs of the translation that are not in the file, so that the next one can repeat it.
func (s *service) recordImage() {
	image := s.image()
	if image != (Image{}) {
		text, _ := json.Marshal(image) // cannot fail for strings and integers
		s.labels[imageLabel] = string(text)
	}
	if image.Replaces != "" { // unlike a label of the service, a parameter replaces the containers
		s.parameter("label", imageLabel+"="+image.Replaces+".."+image.Digest)
	}
}
