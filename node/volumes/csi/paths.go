package csi

import "time"

// The routes of the operator API.
const (
	Path        = "/muster/v1/csi"
	VolumesPath = Path + "/volumes"
)

// OperationTimeout limits how long one request waits for a controller. The caller then repeats the request.
const OperationTimeout = 45 * time.Second
