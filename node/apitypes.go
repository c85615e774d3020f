package node

import "muster/node/apitypes"

// The types that the node's endpoints serve.
type (
	AcceptedVolume = apitypes.AcceptedVolume
	AwaitedView    = apitypes.AwaitedView
	AwaitedAgent   = apitypes.AwaitedAgent
	TaskUsage      = apitypes.TaskUsage
	UsageView      = apitypes.UsageView
)
