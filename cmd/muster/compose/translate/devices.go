package translate

import (
	"cmp"

	"github.com/compose-spec/compose-go/v2/types"

	"muster/cmd/muster/compose/allow"
	"muster/offers/extension/device"
)

func (s *service) takeDevice(d *types.DeviceMapping) {
	text := take(&d.Source)
	takeIf(&d.Target, text)
	takeIf(&d.Permissions, "rwm", "rw")
	if d.Target+d.Permissions != "" {
		text += ":" + cmp.Or(take(&d.Target), text) + ":" + cmp.Or(take(&d.Permissions), "rwm")
	}
	s.parameter(device.Parameter, text)
	if request, err := device.ParseRequest(text, s.docker.Privileged); err != nil {
		s.failAt("devices", "%v", err)
	} else if !request.Optional {
		s.require("devices", allow.Need{Setting: allow.HostDevices, Value: request.Source},
			"the service starts only on nodes whose setting %s allows %s", allow.HostDevices, request.Source)
	}
}
