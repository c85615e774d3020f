package apitypes

import "muster/isolate/image/format"

// ImageVolumesPath is the route at which a node describes the image in the query parameter "name". With resolve=true,
// it prefers the image registry to its cache.
const ImageVolumesPath = "/muster/v1/images/volumes"

// ImageVolumes is the response of GET ImageVolumesPath.
type ImageVolumes = format.Inspection
