package placement

import (
	"muster/node/frameworks/definition"
	"muster/offers/extension/device"
)

// UnavailableDevice returns why a node cannot provide one of a definition's devices, or "". Unlike a constraint, this
// affects only launches: unplugging a device stops no task.
func (n *Node) UnavailableDevice(a *definition.App) string {
	if a.Container == nil || a.Container.Docker == nil {
		return ""
	}
	for _, parameter := range a.Container.Docker.Parameters {
		if parameter.Key != device.Parameter {
			continue
		}
		devices := device.Inventory{
			Permitted: device.List(n.attributes[device.PermittedAttribute]),
			Present:   device.List(n.attributes[device.PresentAttribute]),
		}
		request, err := device.ParseRequest(parameter.Value, a.Container.Docker.Privileged)
		if err == nil && !request.Optional {
			err = devices.Check(request.Source)
		}
		if err != nil {
			return err.Error()
		}
	}
	return ""
}
