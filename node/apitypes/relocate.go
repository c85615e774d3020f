package apitypes

// RelocatePath is the route that moves a directory of a service's volume, or a group volume, to a group volume of the
// same group on the same node. POST takes the parameters of Volume.DeleteQuery, and the new path as "to".
const RelocatePath = VolumesPath + "/relocate"
