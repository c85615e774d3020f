package node

import (
	"muster/node/apitypes"
	"muster/node/volumes/volumeapi"
)

// The types that the node's endpoints serve.
type (
	AcceptedVolume = apitypes.AcceptedVolume
	DisksView      = volumeapi.DisksView
	AwaitedView    = apitypes.AwaitedView
	AwaitedAgent   = apitypes.AwaitedAgent
	TaskUsage      = apitypes.TaskUsage
	UsageView      = apitypes.UsageView
)
