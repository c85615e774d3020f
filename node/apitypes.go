package node

import (
	"muster/node/apitypes"
	"muster/node/frameworks/builtin"
	"muster/node/volumes/volumeapi"
)

// The types that the node's endpoints serve.
type (
	AcceptedVolume    = apitypes.AcceptedVolume
	DisksView         = volumeapi.DisksView
	AwaitedAgentsView = apitypes.AwaitedAgentsView
	AwaitedAgent      = apitypes.AwaitedAgent
	SchedulersView    = builtin.Health
	TaskUsage         = apitypes.TaskUsage
	UsageView         = apitypes.UsageView
)

// SchedulersPath is where any node reports the SchedulersView.
const SchedulersPath = builtin.HealthPath
