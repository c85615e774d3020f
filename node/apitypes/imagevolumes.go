package apitypes

// ImageVolumesPath is the route at which a node reports the VOLUME paths of the image in the query parameter "name".
const ImageVolumesPath = "/muster/v1/images/volumes"

// ImageVolumes is the response of GET ImageVolumesPath.
type ImageVolumes struct {
	Volumes []string `json:"volumes"`
}
